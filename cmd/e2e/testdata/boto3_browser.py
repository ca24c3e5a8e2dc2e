"""The server of a web application: prepares buckets, and prints the URLs and forms for browser.html.

Usage: boto3_browser.py ENDPOINT ORIGIN
"""
import json
import sys

import boto3
from botocore.config import Config

endpoint, origin = sys.argv[1:]
default = boto3.client("s3", endpoint_url=endpoint, verify=False)  # presigns with Version 2
s3 = boto3.client("s3", endpoint_url=endpoint, verify=False, config=Config(signature_version="s3v4"))

for name, allowed in {"app": origin, "other-origin": "https://example.com", "no-rules": None}.items():
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="cached", Body=b"old", CacheControl="max-age=3600", ContentType="text/css")
    if allowed:
        s3.put_bucket_cors(Bucket=name, CORSConfiguration={"CORSRules": [{
            "AllowedOrigins": [allowed], "AllowedMethods": ["GET", "PUT", "POST"], "AllowedHeaders": ["*"], "ExposeHeaders": ["ETag"]}]})


def url(operation, bucket="app", **params):
    return s3.generate_presigned_url(operation, Params={"Bucket": bucket, **params})


def form(client, **fields):
    conditions = [["content-length-range", 1, 1000]] + [{name: value} for name, value in fields.items()]
    return client.generate_presigned_post("app", "forms/${filename}", fields, conditions)


print(json.dumps({
    "put": url("put_object", Key="fetched", Metadata={"from": "page"}),
    "get": url("get_object", Key="fetched"),
    "delete": url("delete_object", Key="fetched"),
    "list": url("list_objects_v2"),
    "cached": url("get_object", Key="cached"),
    "missing": url("get_object", Key="missing"),
    "expired": default.generate_presigned_url("get_object", Params={"Bucket": "app", "Key": "cached"}, ExpiresIn=-60),
    "form": form(s3, success_action_redirect=origin + "/done"),
    "getForm": url("get_object", Key="forms/grüße 1.txt"),
    "formV2": form(default, success_action_status="201"),
    "otherOrigin": url("get_object", "other-origin", Key="cached"),
    "getNoRules": url("get_object", "no-rules", Key="cached"),
    "putNoRules": url("put_object", "no-rules", Key="new"),
}))
