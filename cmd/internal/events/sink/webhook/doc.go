// Package webhook posts each message to a URL.
//
// Any 2xx confirms a message. Only 400, 409, 413 and 422 refuse one. All other statuses, such as 401 and 404, usually mean that the
// receiver is down or misconfigured, so the message is retried. Only 307 and 308 are followed, and only within the endpoint's host.
// No error quotes the response or the URL.
package webhook
