# Follows the lines in docs/clients.md, which define driver. Arguments: BUCKET DIRECTORY
# It leaves the directory's files below files/.
import sys
from pathlib import Path

bucket, tree = sys.argv[1], Path(sys.argv[2])
files = {str(p.relative_to(tree)): p for p in tree.rglob("*") if p.is_file()}
extra = {"content_type": "image/png", "meta_data": {"album": "summer 2024"}}
# With Version 2, libcloud does not sign the parameters of a multipart upload.
driver.supports_s3_multipart_upload = getattr(driver, "signature_version", "4") != "2"

container = driver.create_container(bucket)
assert bucket in [c.name for c in driver.list_containers()]
for name, path in files.items():
    container.upload_object(str(path), "files/" + name, extra=extra)
    with path.open("rb") as stream:  # in parts, if the driver supports them
        container.upload_object_via_stream(stream, "streams/" + name, extra=extra)
    for key in "files/" + name, "streams/" + name:
        got = driver.get_object(bucket, key)
        assert (got.extra["content_type"], got.meta_data) == (extra["content_type"], extra["meta_data"]), (key, got.extra, got.meta_data)
        assert b"".join(got.as_stream()) == path.read_bytes(), key

start, end = (5 << 20) - 10, (5 << 20) + 10  # crosses the end of a part
assert b"".join(container.get_object("streams/big").range_as_stream(start, end)) == files["big"].read_bytes()[start:end]

streams = container.list_objects(prefix="streams/")
assert {o.name: o.size for o in streams} == {"streams/" + name: path.stat().st_size for name, path in files.items()}, streams
for o in streams:
    assert o.delete(), o.name
assert container.list_objects(prefix="streams/") == []
