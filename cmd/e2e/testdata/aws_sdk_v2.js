// Follows the lines in docs/reference/clients.md, which define s3. Arguments: BUCKET DIRECTORY
// It leaves the directory's files below copied/ and presigned/.
const assert = require("assert");
const fs = require("fs");
const path = require("path");

const [Bucket, tree] = process.argv.slice(2);
const names = fs.readdirSync(tree, { recursive: true }).filter((name) => fs.statSync(path.join(tree, name)).isFile());
const described = { ContentType: "image/png", Metadata: { album: "summer 2024", "taken-by": "a+b=c" } };

async function check(Key, file) {
  const got = await s3.getObject({ Bucket, Key }).promise();
  assert(got.Body.equals(fs.readFileSync(file)), `${Key} has other bytes`);
  assert.deepStrictEqual({ ContentType: got.ContentType, Metadata: got.Metadata }, described);
}

async function uploadAndCopy(name, file) {
  const Key = `uploaded/${name}`;
  const { ETag } = await s3.upload({ Bucket, Key, Body: fs.createReadStream(file), ...described }).promise();
  assert.strictEqual(ETag.includes("-"), name === "big", `${name} has the ETag ${ETag}`);
  await check(Key, file);
  await s3.copyObject({ Bucket, Key: `copied/${name}`, CopySource: encodeURIComponent(`${Bucket}/${Key}`) }).promise();
  await check(`copied/${name}`, file);
}

// The SDK moves the metadata and the ACL into the query. The uploader sends only the content type, as a browser does.
async function presign(name, file) {
  const Key = `presigned/${name}`;
  const body = fs.readFileSync(file);
  const url = s3.getSignedUrl("putObject", { Bucket, Key, ACL: "private", ...described });
  const put = (target) => fetch(target, { method: "PUT", body, headers: { "Content-Type": described.ContentType } });
  const answer = await put(url);
  assert.strictEqual(answer.status, 200, `${name}: ${await answer.text()}`);
  if (name === "plain") {
    assert.strictEqual((await put(url.replace("summer", "winter"))).status, 403, "the signature must cover the metadata");
  }
  await check(Key, file);
  const got = await fetch(s3.getSignedUrl("getObject", { Bucket, Key, ResponseContentDisposition: 'attachment; filename="a b"' }));
  assert(body.equals(Buffer.from(await got.arrayBuffer())), `${Key}: status ${got.status}, other bytes`);
  assert.strictEqual(got.headers.get("Content-Disposition"), 'attachment; filename="a b"');
}

async function listUploaded() {
  const keys = [];
  let ContinuationToken;
  do {
    const page = await s3.listObjectsV2({ Bucket, Prefix: "uploaded/", MaxKeys: 4, ContinuationToken }).promise();
    keys.push(...page.Contents.map((o) => o.Key));
    ContinuationToken = page.NextContinuationToken;
  } while (ContinuationToken);
  return keys;
}

async function main() {
  await s3.createBucket({ Bucket }).promise();
  for (const name of names) {
    await uploadAndCopy(name, path.join(tree, name));
    await presign(name, path.join(tree, name));
  }
  const keys = await listUploaded();
  assert.deepStrictEqual(keys, names.map((name) => `uploaded/${name}`).sort());
  await s3.deleteObjects({ Bucket, Delete: { Objects: keys.map((Key) => ({ Key })) } }).promise();
  assert.deepStrictEqual(await listUploaded(), []);
}

main(); // Node.js fails on a rejected promise
