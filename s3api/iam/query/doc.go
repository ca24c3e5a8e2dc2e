// Package query serves Amazon's IAM and STS APIs, which use the query protocol: parameters in a
// form, and a result in XML. docs/reference/iam.md lists the actions and limits.
//
// Each action is a row of the table in actions.go, and every call takes the same steps:
//
//  1. Its parameters are validated. A parameter that the row does not list is refused.
//  2. The caller is identified in the snapshot or transaction that the action works on.
//  3. The row's resolver finds the target, without revealing whether it exists.
//  4. The action is authorized for the target.
//  5. A missing target is reported, or the row's handler runs.
package query
