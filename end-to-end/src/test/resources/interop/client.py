"""The other side of ImportInteropTest: boto3 as the S3 client, and Hugging Face's own loaders.

    client.py COMMAND ARGUMENT...

The S3 commands take the endpoint and the keys from AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
"""
import hashlib
import json
import os
import sys


def s3():
    import boto3
    from botocore.config import Config

    return boto3.client("s3", region_name="us-east-1", config=Config(s3={"addressing_style": "path"}))


def objects(client, bucket, prefix):
    for page in client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix):
        yield from page.get("Contents", [])


def create(bucket, versioning="off"):
    s3().create_bucket(Bucket=bucket)
    if versioning == "on":
        s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def upload(directory, bucket, prefix):
    """Files of 8 MiB or more become multipart objects, whose ETag is no MD5."""
    client = s3()
    for parent, _, names in os.walk(directory):
        for name in names:
            path = os.path.join(parent, name)
            client.upload_file(path, bucket, prefix + os.path.relpath(path, directory))


def download(bucket, prefix, directory):
    client = s3()
    for item in objects(client, bucket, prefix):
        path = os.path.join(directory, item["Key"][len(prefix):])
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if not path.endswith("/"):
            client.download_file(bucket, item["Key"], path)


def put(bucket, key, text):
    s3().put_object(Bucket=bucket, Key=key, Body=text.encode())


def delete(bucket, prefix):
    client = s3()
    for item in list(objects(client, bucket, prefix)):
        client.delete_object(Bucket=bucket, Key=item["Key"])


def describe(bucket):
    """Prints all objects, and the multipart uploads that are still open."""
    client = s3()
    for item in objects(client, bucket, ""):
        print(json.dumps(item["Key"]), item["Size"], item["ETag"], item["LastModified"])
    for unfinished in client.list_multipart_uploads(Bucket=bucket).get("Uploads", []):
        print("unfinished upload", json.dumps(unfinished["Key"]))


def fetch_model(name, directory):
    import shutil
    from huggingface_hub import hf_hub_download

    for file in ("config.json", "tokenizer.json", "model.safetensors", "1_Pooling/config.json"):
        os.makedirs(os.path.dirname(os.path.join(directory, file)), exist_ok=True)
        shutil.copyfile(hf_hub_download(name, file), os.path.join(directory, file))


def load_model(directory):
    """Maps the weights, and prints a digest of all tensors and the embedding of a sentence's tokens."""
    from safetensors import safe_open
    from tokenizers import Tokenizer

    tokens = Tokenizer.from_file(os.path.join(directory, "tokenizer.json")).encode("Train on data in a bucket.").ids
    digest = hashlib.sha256()
    with safe_open(os.path.join(directory, "model.safetensors"), "np") as weights:
        for name in weights.keys():
            digest.update(weights.get_tensor(name).tobytes())
        embedding = weights.get_tensor("embeddings.word_embeddings.weight")[tokens].mean(axis=0)
        print(len(weights.keys()), "tensors", digest.hexdigest(), embedding[:4])


if __name__ == "__main__":
    commands = (create, upload, download, put, delete, describe, fetch_model, load_model)
    {command.__name__: command for command in commands}[sys.argv[1]](*sys.argv[2:])
