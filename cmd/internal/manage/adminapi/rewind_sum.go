package adminapi

// AddPage adds the next page of a dry run to the sum of the earlier ones.
func (sum *Rewind) AddPage(page Rewind) {
	page.Restored += sum.Restored
	page.Bytes += sum.Bytes
	page.Deleted += sum.Deleted
	page.Unchanged += sum.Unchanged
	page.Skipped += sum.Skipped
	page.Failed += sum.Failed
	page.Failures = append(page.Failures, sum.Failures...)
	*sum = page
}
