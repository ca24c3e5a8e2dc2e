// Runs sqs-consumer until it has handled COUNT keys, and prints each. The first attempt at a key that starts with "retry" fails.
// Usage: sqs_consumer.js ENDPOINT QUEUE_URL COUNT
const { SQSClient } = require("@aws-sdk/client-sqs");
const { Consumer } = require("sqs-consumer");

const [endpoint, queueUrl, count] = process.argv.slice(2);
const credentials = { accessKeyId: process.env.AWS_ACCESS_KEY_ID, secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY };
const handled = new Set();

const consumer = Consumer.create({
  sqs: new SQSClient({ endpoint, credentials, region: "us-east-1" }),
  queueUrl,
  batchSize: 10,
  visibilityTimeout: 600,
  terminateVisibilityTimeout: true,
  messageSystemAttributeNames: ["ApproximateReceiveCount"],
  handleMessage: async (message) => {
    const key = JSON.parse(message.Body).Records[0].s3.object.key;
    if (key.startsWith("retry") && message.Attributes.ApproximateReceiveCount === "1") {
      throw new Error("first attempt");
    }
    console.log(key);
    handled.add(key);
    return message;
  },
});
consumer.on("error", (err) => {
  console.error(err);
  process.exit(1);
});
consumer.on("response_processed", () => handled.size === Number(count) && consumer.stop());
consumer.start();
