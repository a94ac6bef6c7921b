// What a way of running work supplies to the suite. Its agent offers the capability `desk`.
import { agent, type Client, type Offer } from 'muster';
import type { Customer, Report, Subject } from '../judges/evidence.js';
import { agentId, type Setup } from './desk.js';

export interface Request {
  readonly customer: Customer;
  readonly subject: Subject;
  /** Unique among the tickets of one customer. */
  readonly name: string;
  readonly text: string;
  readonly budget?: { readonly tokens: number };
}

/** A ticket, as its customer sees it. */
export interface TicketView {
  /** Sends the request, for the first time or again. It arrives twice, as after a lost response. */
  send(): Promise<void>;
  report(): Promise<Report>;
  /** Resolves to whether Muster confirmed it. */
  cancel(): Promise<boolean>;
}

export type StartAgent = (client: Client, setup: Setup) => Promise<{ stop(): Promise<unknown> }>;

export interface Way {
  /** The agent that disturbances stop, kill and replace. `python` names a module in python/. */
  readonly agent: StartAgent | { readonly python: string };
  /** An agent that keeps running, and submits tasks to the other. */
  readonly coordinator?: StartAgent;
  /** Whether a request sees the earlier ones, so that a customer who was not served can safely ask again. */
  readonly remembers?: boolean;
  /** Whether the operator answers with true or false, because a refusal would end the task. */
  readonly takesAnswers?: boolean;
  /** The task's input. Default: `{ request }`. `folder` is deleted after the trial. */
  input?(request: Request, folder: string): object;
  /** The answer in the task's result. Default: the result. */
  answer?(result: never): string;
  /** Default: the customer submits a task over HTTP. */
  open?(client: Client, request: Request): TicketView;
}

export const offering =
  (offers: (setup: Setup) => Offer[], id = 'clerk'): StartAgent =>
  (client, setup) =>
    agent(agentId(setup, id), offers(setup), { concurrency: 8, release: setup.releaseName }).start(client);
