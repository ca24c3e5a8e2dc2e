// Package balance measures how full the stores are, and decides whether the move of a replica evens them out.
package balance
