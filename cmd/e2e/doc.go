// Package e2e tests a catena process with real clients: Chromium, the AWS CLI, boto3, restic, rclone, s3cmd, kopia,
// OpenTofu, PyIceberg, minio-go and curl. It uses HTTP, TLS and a reverse proxy, and compares every byte. Each
// client has its own file.
//
// install.sh installs the clients into a directory, which CATENA_E2E names. Without it, tests that
// need an installed client are skipped. CATENA_E2E_REQUIRED turns these skips into failures; the
// gate sets it. OpenTofu needs micromamba. kopia, PyIceberg and the AWS provider take minutes to install, so only
// `install.sh FOLDER all` adds them. Tests of these four are skipped without them, even with that variable.
//
// Tests that mount file systems are skipped without root. With root and CATENA_E2E_REQUIRED, they fail if a tool for
// ext4 loop mounts is missing.
//
// Most tests wait for real time, so they are long tests. With CATENA_E2E, those of the main clients run too, and those
// that call needGate.
package e2e
