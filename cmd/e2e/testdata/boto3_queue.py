"""Reads the queue "jobs" with boto3. Usage: boto3_queue.py ENDPOINT

Run with a current boto3 it tests the JSON protocol, and with an old one the query protocol.
"""
import hashlib
import json
import sys
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import boto3
from botocore.exceptions import ClientError

endpoint = sys.argv[1]


def client(service, key=None):
    keys = {"aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]} if key else {}
    return boto3.client(service, endpoint_url=endpoint, verify=False, **keys)


def refused(code, call, **params):
    try:
        call(**params)
    except ClientError as e:
        assert e.response["Error"]["Code"] == code, e.response
        return e
    raise AssertionError(f"no {code} for {params}")


def event(message):
    assert message["MD5OfBody"] == hashlib.md5(message["Body"].encode()).hexdigest()
    (record,) = json.loads(message["Body"])["Records"]
    assert (record["eventSource"], record["awsRegion"]) == ("aws:s3", "us-east-1"), record
    return record["eventName"], urllib.parse.unquote_plus(record["s3"]["object"]["key"])


s3, sqs, iam = client("s3"), client("sqs"), client("iam")
url = sqs.get_queue_url(QueueName="jobs")["QueueUrl"]
assert url.startswith(endpoint + "/") and sqs.list_queues()["QueueUrls"] == [url], url
arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


def receive(using=sqs, **params):
    params = {"MaxNumberOfMessages": 10, "VisibilityTimeout": 600, "WaitTimeSeconds": 20, "AttributeNames": ["All"], **params}
    return using.receive_message(QueueUrl=url, **params).get("Messages", [])


def depths():
    a = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    return int(a["ApproximateNumberOfMessages"]), int(a["ApproximateNumberOfMessagesNotVisible"])


rule = {"QueueArn": arn, "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
for bucket in ("inbox", "outbox"):
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]})
assert receive(WaitTimeSeconds=0) == []

# A long poll gets the first event of a key. The second follows only after a delete.
odd = "a b+c/<\u00e9&>.txt"
with ThreadPoolExecutor() as pool:
    waiting = pool.submit(receive)
    s3.put_object(Bucket="inbox", Key=odd, Body=b"x")
    s3.delete_object(Bucket="inbox", Key=odd)
    (first,) = waiting.result()
assert event(first) == ("ObjectCreated:Put", odd)
assert receive(WaitTimeSeconds=0) == [] and depths() == (1, 1)

sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=0)
(again,) = receive()
assert again["MessageId"] == first["MessageId"] and again["Attributes"]["ApproximateReceiveCount"] == "2", again
stale = {"QueueUrl": url, "ReceiptHandle": first["ReceiptHandle"], "VisibilityTimeout": 0}
assert isinstance(refused("AWS.SimpleQueueService.MessageNotInflight", sqs.change_message_visibility, **stale), sqs.exceptions.MessageNotInflight)
sqs.delete_message(QueueUrl=url, ReceiptHandle=again["ReceiptHandle"])
(second,) = receive()
assert event(second) == ("ObjectRemoved:Delete", odd)

# Batches, over two buckets.
s3.put_object(Bucket="outbox", Key="other", Body=b"x")
(third,) = receive()
entries = [{"Id": name, "ReceiptHandle": m["ReceiptHandle"]} for name, m in (("second", second), ("third", third))]
entries.append({"Id": "bad", "ReceiptHandle": third["ReceiptHandle"][1:]})
for result in (
    sqs.change_message_visibility_batch(QueueUrl=url, Entries=[{**e, "VisibilityTimeout": 900} for e in entries]),
    sqs.delete_message_batch(QueueUrl=url, Entries=entries),
):
    assert [e["Id"] for e in result["Successful"]] == ["second", "third"], result
    assert [(e["Id"], e["Code"], e["SenderFault"]) for e in result["Failed"]] == [("bad", "ReceiptHandleIsInvalid", True)], result
assert depths() == (0, 0)

assert isinstance(refused("AWS.SimpleQueueService.NonExistentQueue", sqs.get_queue_url, QueueName="other"), sqs.exceptions.QueueDoesNotExist)
assert "catena events" in str(refused("AWS.SimpleQueueService.UnsupportedOperation", sqs.create_queue, QueueName="other"))
refused("InvalidParameterValue", receive, WaitTimeSeconds=21)

# A user needs each action on the queue's ARN.
iam.create_user(UserName="reader")
key = iam.create_access_key(UserName="reader")["AccessKey"]
reader = client("sqs", key)
refused("AccessDenied", receive, using=reader)
policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sqs:ReceiveMessage", "Resource": arn}]}
iam.put_user_policy(UserName="reader", PolicyName="read", PolicyDocument=json.dumps(policy))
s3.put_object(Bucket="inbox", Key="last", Body=b"x")
(last,) = receive(reader)
refused("AccessDenied", reader.delete_message, QueueUrl=url, ReceiptHandle=last["ReceiptHandle"])
iam.delete_access_key(UserName="reader", AccessKeyId=key["AccessKeyId"])
refused("InvalidClientTokenId", receive, using=reader)
sqs.delete_message(QueueUrl=url, ReceiptHandle=last["ReceiptHandle"])

print(sqs.meta.service_model.protocol, "protocol: all checks passed")
