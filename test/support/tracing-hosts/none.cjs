// The preload of an application that does not trace.
