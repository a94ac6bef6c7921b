// Generic, because the client of a listener has every module, and those modules offer listeners.

/** The second argument of a listener. */
export interface ListenerContext<Client> {
  /** The tenant of the event, message or vote. */
  readonly tenant: string | undefined;
  /** A client whose work belongs to that tenant, wherever it is used. */
  readonly client: Client;
}
