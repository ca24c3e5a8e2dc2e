variable "address" {}

variable "stage" {
  default = "first"
}

provider "aws" {
  s3_use_path_style = true
  max_retries       = 1
  # The provider asks ACCOUNT.localhost for the tags of a bucket. Through a proxy, that name need not resolve.
  http_proxy = "http://${var.address}"
  endpoints {
    iam       = "http://${var.address}"
    s3        = "http://${var.address}"
    s3control = "http://${var.address}"
    sts       = "http://${var.address}"
  }
  default_tags {
    tags = { (var.stage) = "yes" }
  }
}

resource "aws_iam_user" "app" {
  name          = "app"
  path          = "/services/"
  force_destroy = true
}

resource "aws_iam_access_key" "app" {
  user = aws_iam_user.app.name
}

resource "aws_iam_policy" "upload" {
  name        = "upload"
  description = "Writes below one prefix"
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "s3:PutObject", Resource = "${aws_s3_bucket.site.arn}/${var.stage}/*" }]
  })
}

resource "aws_iam_user_policy_attachment" "upload" {
  user       = aws_iam_user.app.name
  policy_arn = aws_iam_policy.upload.arn
}

resource "aws_iam_group" "staff" {
  name = "staff"
}

resource "aws_iam_user_group_membership" "app" {
  user   = aws_iam_user.app.name
  groups = [aws_iam_group.staff.name]
}

resource "aws_iam_group_policy" "home" {
  group = aws_iam_group.staff.name
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "s3:*", Resource = "${aws_s3_bucket.site.arn}/home/$${aws:username}/*" }]
  })
}

resource "aws_iam_role" "uploader" {
  name        = "uploader"
  description = var.stage
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Sid = var.stage, Effect = "Allow", Action = "sts:AssumeRole", Principal = { AWS = aws_iam_user.app.arn } }]
  })
}

resource "aws_iam_role_policy_attachment" "upload" {
  role       = aws_iam_role.uploader.name
  policy_arn = aws_iam_policy.upload.arn
}

resource "aws_s3_bucket" "site" {
  bucket        = "site"
  force_destroy = true
}

resource "aws_s3_bucket_ownership_controls" "site" {
  bucket = aws_s3_bucket.site.id
  rule {
    object_ownership = "BucketOwnerPreferred"
  }
}

resource "aws_s3_bucket_public_access_block" "site" {
  bucket             = aws_s3_bucket.site.id
  block_public_acls  = true
  ignore_public_acls = true
}

data "aws_iam_policy_document" "site" {
  statement {
    actions   = ["s3:GetObject"]
    resources = ["${aws_s3_bucket.site.arn}/${var.stage}/*"]
    principals {
      type        = "*"
      identifiers = ["*"]
    }
  }
  statement {
    effect    = "Deny"
    actions   = ["s3:PutObject"]
    resources = ["${aws_s3_bucket.site.arn}/${var.stage}/*.exe"]
    principals {
      type        = "AWS"
      identifiers = [aws_iam_user.app.arn, aws_iam_role.uploader.arn]
    }
  }
}

resource "aws_s3_bucket_policy" "site" {
  bucket = aws_s3_bucket_public_access_block.site.bucket
  policy = data.aws_iam_policy_document.site.json
}

resource "aws_s3_bucket_cors_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  cors_rule {
    allowed_origins = ["https://${var.stage}.example.com"]
    allowed_methods = ["PUT", "POST"]
    allowed_headers = ["*"]
    expose_headers  = ["ETag"]
    max_age_seconds = 600
  }
  cors_rule {
    allowed_origins = ["*"]
    allowed_methods = ["GET"]
  }
}

output "access_key" {
  value = aws_iam_access_key.app.id
}

output "secret_key" {
  value     = aws_iam_access_key.app.secret
  sensitive = true
}
