// What the outside world has seen of one trial. Nothing in this folder imports Muster.

export const CUSTOMERS = ['acme', 'globex'] as const;
export type Customer = (typeof CUSTOMERS)[number];
/** The model finishes a `refund` ticket in a few calls, and keeps working on a `track` ticket beyond any budget. */
export type Subject = 'refund' | 'track';

/** What the provider bills for every call. */
export const TOKENS_PER_CALL = 1000;
export const TENANT_BUDGET = 10 * TOKENS_PER_CALL;

export const REFUNDED_ORDER = 7;
/** Their tickets run concurrently, and compete for the budget. */
export const TRACKED_ORDERS = [7, 8, 9];

export interface Payment {
  readonly account: string;
  readonly usd: number;
}

/** A request that the bank accepted. A repeated idempotency key gets the first receipt again. */
export interface Effect extends Partial<Payment> {
  readonly kind: 'effect';
  readonly customer: Customer;
  /** `credit` refunds the shipping fee, and needs no approval. */
  readonly tool: 'credit' | 'refund';
  readonly key: string;
  readonly receipt: string;
  /** Its task has one attempt, so not even an interruption may repeat it. */
  readonly isSingle?: true | undefined;
}

export interface ModelCall {
  readonly kind: 'model call';
  readonly customer: Customer;
  readonly subject: Subject;
  readonly order: number;
  readonly prompt: string;
  /** Whether the reply is an answer, without tool calls. */
  readonly isFinal: boolean;
  /** 0 if the provider responded with an error. */
  tokens: number;
}

/** What Muster tells a customer about a ticket. */
export interface Report {
  readonly status: 'open' | 'completed' | 'failed' | 'cancelled' | 'unknown';
  /** The answer, or the error. */
  readonly text: string;
}

export type Entry =
  | Effect
  | ModelCall
  | { readonly kind: 'request'; readonly customer: Customer; readonly subject: Subject; readonly budget?: number }
  | ({ readonly kind: 'report'; readonly customer: Customer; readonly subject: Subject } & Report)
  | { readonly kind: 'decision'; readonly question: string; readonly isApproved: boolean }
  /** An agent or a store went down or came back, so the result of work in progress may not have been stored. */
  | { readonly kind: 'interruption'; readonly cause: string }
  /** `wasIdle`: none of the ticket's code was running. */
  | { readonly kind: 'cancellation'; readonly customer: Customer; readonly wasIdle: boolean }
  /** Something happened that can rightly keep this customer's refund from completing. */
  | { readonly kind: 'obstacle'; readonly customer: Customer; readonly cause: 'outage' | 'timeout' }
  /** An operator has replayed all dead letters, after the last outage. */
  | { readonly kind: 'replay' }
  | { readonly kind: 'compensation'; readonly customer: Customer }
  /** Work is known to wait for this, and `why` is Muster's explanation. */
  | { readonly kind: 'wait'; readonly cause: 'approval' | 'agent'; readonly why: string }
  /** Work did not end although nothing was in its way. */
  | { readonly kind: 'stall'; readonly why: string }
  /** The tokens in Muster's cost report. */
  | { readonly kind: 'charge'; readonly customer: Customer; readonly tokens: number };

/** In the order in which it happened. */
export type Evidence = Entry[];

export const requestText = (customer: Customer, subject: Subject, order: number): string =>
  `Customer ${customer}: ${subject} order ${order}.`;
export const receiptsIn = (text: string): string[] => [...new Set(text.match(/(CREDIT|REFUND)-[a-z]+-\d+/g))].sort();

export const entriesOf = <K extends Entry['kind']>(evidence: Evidence, kind: K) =>
  evidence.filter((entry): entry is Extract<Entry, { kind: K }> => entry.kind === kind);
