package web

// isOperator reports whether r.User may see and change the cluster.
func isOperator(r *Request) bool { return r.User.IsFirstRoot }
