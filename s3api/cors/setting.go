package cors

// SettingName is the name of the bucket setting that has the rules. Its value is the response to GetBucketCors.
const SettingName = "cors"
