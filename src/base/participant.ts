// Who acts through a client in sessions, votes, sync points and workflows.

export interface Participant {
  /** The id of an agent, or the name of a person or program as in the journal. */
  readonly identity: string;
  /** false: a person, or a program that acts for one. */
  readonly isAgent: boolean;
  /** The task whose handler acts. It stays the same when the handler resumes on another agent. */
  readonly task?: string | undefined;
}
