package route

// Built is a former name.
//
// Deprecated: use Implemented.
const Built = Implemented

// NotBuilt is a former name.
//
// Deprecated: use Unimplemented.
const NotBuilt = Unimplemented
