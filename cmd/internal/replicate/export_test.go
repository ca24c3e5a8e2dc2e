package replicate

// AwaitTakeOver waits for the search of the target once more, after Put has stopped waiting.
var AwaitTakeOver = (*Service).awaitTakeOver

// ReadWriterState and ChangeWriterState reach what a site expects of a target's writer record.
var (
	ReadWriterState   = (*Service).readWriterState
	ChangeWriterState = (*Service).changeWriterState
)
