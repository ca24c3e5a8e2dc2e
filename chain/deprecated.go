package chain

// ReportBehind is a former name.
//
// Deprecated: use ReportTooFarBehind.
const ReportBehind = ReportTooFarBehind

// ReportClock is a former name.
//
// Deprecated: use ReportClockSkew.
const ReportClock = ReportClockSkew
