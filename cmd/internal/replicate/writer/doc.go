// Package writer keeps an outdated site from overwriting a target. It is pure, and its types are stored as JSON.
//
// The target has a writer record (Record), which names the site that writes to it, and that site's position, a counter. The site
// has a State. Three rules let a site notice that it was restored from a snapshot, runs twice, or was replaced by another site:
//   - The site stores a position before the target gets it. So the target never has one that the site does not know, unless the
//     site has lost it, or another site has written it. A random token tells equal numbers apart.
//   - Nothing is sent before the site has read the record, and found its own.
//   - Whatever is sent is followed or directly preceded by a new position. So a snapshot that lacks a write also lacks a position.
//
// The writes that share one position are a batch.
package writer
