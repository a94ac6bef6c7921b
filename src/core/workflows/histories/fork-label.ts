// The label by which forks are listed. It has a file without imports, because the dashboard uses it too.

/** Its value is the id of the original. */
export const FORK_LABEL = 'fork_of';
