// The identity behind a client in sessions, votes, sync points and workflows.

export interface Participant {
  /** An agent id, or the journal name of a person or program. */
  readonly identity: string;
  /** false: a person, or a program that acts for one. */
  readonly isAgent: boolean;
  /** The task whose handler acts. It stays the same when the handler resumes on another agent. */
  readonly task?: string | undefined;
}
