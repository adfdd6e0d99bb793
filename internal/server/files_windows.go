package server

import "math"

func openFiles() int { return math.MaxInt32 }
