package replicate

// AwaitTakeOver waits for the search of the target once more, after Put has stopped waiting.
var AwaitTakeOver = (*Service).awaitTakeOver
