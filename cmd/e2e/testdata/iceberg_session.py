"""Gives PyIceberg credentials for one table, as a catalog service does. Usage: iceberg_session.py ENDPOINT DIRECTORY"""
import json
import os
import sys

import boto3
import pyarrow
from pyiceberg.catalog.sql import SqlCatalog

endpoint, directory = sys.argv[1:]
bucket = "arn:aws:s3:::lake"


def allow(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **s} for s in statements]})


def denied(call):
    try:
        call()
    except OSError as e:
        assert isinstance(e, PermissionError) or "ACCESS_DENIED" in str(e), e
        return
    raise AssertionError("access should be denied")


boto3.client("s3", endpoint_url=endpoint).create_bucket(Bucket="lake")
iam = boto3.client("iam", endpoint_url=endpoint)
user = iam.create_user(UserName="catalog")["User"]
key = iam.create_access_key(UserName="catalog")["AccessKey"]
trust = allow({"Action": "sts:AssumeRole", "Principal": {"AWS": user["Arn"]}})
role = iam.create_role(RoleName="lake", AssumeRolePolicyDocument=trust)["Role"]
iam.put_role_policy(RoleName="lake", PolicyName="all", PolicyDocument=allow({"Action": "s3:*", "Resource": [bucket, bucket + "/*"]}))
sts = boto3.client("sts", endpoint_url=endpoint, aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])
del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]  # PyIceberg must not fall back to the root's keys


def catalog(**session):
    keys = sts.assume_role(RoleArn=role["Arn"], RoleSessionName="job", **session)["Credentials"]
    return SqlCatalog("lake", uri=f"sqlite:///{directory}/catalog.db", warehouse="s3://lake", **{
        "s3.endpoint": endpoint,
        "s3.region": "us-east-1",
        "s3.access-key-id": keys["AccessKeyId"],
        "s3.secret-access-key": keys["SecretAccessKey"],
        "s3.session-token": keys["SessionToken"],
    })


def ids(table):
    return sorted(table.scan().to_arrow()["id"].to_pylist())


rows = pyarrow.table({"id": [1, 2, 3]})
whole = catalog()
whole.create_namespace("shop")
other = whole.create_table("shop.orders_private", rows.schema)
other.append(rows)

limited = catalog(Policy=allow(
    {"Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "Resource": bucket + "/shop/orders/*"},
    {"Action": "s3:ListBucket", "Resource": bucket, "Condition": {"StringLike": {"s3:prefix": "shop/orders/*"}}},
))
orders = limited.create_table("shop.orders", rows.schema)
orders.append(rows)
orders.delete("id = 2")
assert ids(limited.load_table("shop.orders")) == [1, 3]

data_file = next(iter(other.scan().plan_files())).file.file_path
denied(lambda: limited.load_table("shop.orders_private"))
denied(lambda: limited.create_table("shop.third", rows.schema))
denied(lambda: orders.io.new_input(data_file).open().read())
denied(lambda: orders.io.new_output(data_file).create(overwrite=True).close())
denied(lambda: orders.io.delete(data_file))
assert ids(other) == [1, 2, 3]

# The session loses its rights with the role.
iam.delete_role_policy(RoleName="lake", PolicyName="all")
denied(lambda: ids(orders))
print("all checks passed")
