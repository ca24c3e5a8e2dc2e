package buckets

import (
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/bucketsetting"
	"catena/s3api/s3xml"
)

func (b bucket) encryption() setting[s3xml.BucketEncryption] {
	return read(b, bucketsetting.Encryption, s3xml.DecodeBucketEncryption)
}

func (b bucket) usesKMS() bool { return b.encryption().Value.Algorithm == "aws:kms" }

// setEncryption keeps the parts of the setting that the form has no field for.
func setEncryption(b bucket) error {
	old := b.encryption()
	if old.Err != nil {
		return old.Err
	}
	config := s3xml.BucketEncryption{Algorithm: b.FormValue("algorithm"), Blocked: old.Value.Blocked}
	if key := strings.TrimSpace(b.FormValue("kms-key")); config.Algorithm == "aws:kms" {
		config.KeyID, config.BucketKey = key, old.Value.BucketKey
	} else if key != "" && key != old.Value.KeyID {
		return invalid("A named key needs SSE-KMS.")
	}
	var document []byte
	if config != (s3xml.BucketEncryption{}) {
		document = config.AppendXML(nil)
	}
	if err := b.write(bucketsetting.Encryption, nil, document); err != nil {
		return err
	}
	if config.Algorithm == "" && b.encryption().Value.Algorithm != "" {
		return b.done("The bucket has no default of its own, but the server encrypts all new objects.")
	}
	return b.done("Saved the default. Existing objects stay as they are.")
}

func encryptExisting(b bucket) error {
	api, err := b.manager()
	if err != nil {
		return err
	}
	in, message := adminapi.EncryptRequest{Action: adminapi.StartEncrypt, Bucket: b.Name}, "The encryption has begun. You can close this page."
	if b.FormValue("action") == adminapi.StopEncrypt {
		in.Action, message = adminapi.StopEncrypt, "Stopped. What is encrypted stays so."
	} else if !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Encrypt all objects in " + b.Name + "?", Action: "Start encrypting", Back: b.settingsURL(),
			Text:    "Objects and old versions are encrypted in the background, while clients use them as before. A bucket without a default gets SSE-S3.",
			Effects: []string{"Keep a copy of the KMS root key. If it is lost, nobody can read these objects again."},
		})
	}
	if _, err := adminapi.OpEncrypt.Call(b.Context(), api, in); err != nil {
		return err
	}
	return b.done(message)
}
