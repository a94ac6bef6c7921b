// How operations are declared: what a user may ask for over HTTP or with a command. HTTP routes, their documentation, commands and journal
// entries are generated from these records. Each feature has a file in this folder; catalog.ts lists them all.

import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import type { StoreReader, Stores } from '../../app/stores.js';
import { type Reword, validateConverted } from '../../base/validation/validate.js';
import type { Owners, Role } from '../../core/access/contract.js';
import type { CallerContext } from '../../core/context/caller-context.js';
import type { Origin } from '../../core/queue/task/origin.js';
import type { Connection, ShortLeases } from '../http-agents/short-leases.js';
import { type Change, journaled } from './journaled.js';
import type { Scoping } from './scoping.js';

/** The declaration of an operation. `In`: its input together with the parameters of its path. */
interface OperationInfo<In> {
  /** Unique, in camelCase: the operationId of the OpenAPI document, also used in events and metrics. */
  readonly id: string;
  /** Method and path, as OpenAPI writes them: 'PUT /api/v1/limits/{key}'. */
  readonly path: string;
  /**
   * The command that does the same, without `muster`: 'limit set'. If src/interfaces/cli does not define a command of this name, it is generated from
   * this record. Without it, the operation exists over HTTP only.
   */
  readonly command?: string;
  /** The lowest role that may call it over HTTP. */
  readonly role: Role;
  /** How it is restricted for scoped credentials. Without it, they are refused. */
  readonly scope?: Scoping<In>;
  readonly summary: string;
  readonly description?: string;
  /** The parameters in the path. */
  readonly params?: z.ZodObject;
  /** The query of a GET, otherwise the body. A field that is also in the path must have the same value there. */
  readonly input?: z.ZodType<object>;
  /** The body may hold an input, result or event. With a blob store, its limit is MUSTER_MAX_VALUE. */
  readonly carriesValues?: true;
  /** With `carriesValues`: by how many bytes the body may exceed the limit of one value. */
  readonly extraBytes?: number;
  /** The body of the response. Without it, the response has none (204). */
  readonly output?: z.ZodType;
  /** Describes the response in the OpenAPI document. */
  readonly answer: string;
  /**
   * The operation creates something, and answers 201. `location`: the Location header; `{name}` is replaced by that field of the response.
   * `locationMeans`: describes this header.
   */
  readonly creates?: { readonly location?: string; readonly locationMeans?: string };
  /**
   * The operation may respond with 202, having only recorded the request. `when`: whether it does so for this input.
   */
  readonly later?: {
    readonly when: (given: In) => boolean;
    readonly run: (caller: BaseCaller, given: In) => Promise<unknown>;
    readonly answer: string;
    readonly output: z.ZodType;
    /** The Location header, as in `creates`. */
    readonly location: string;
    readonly locationMeans: string;
  };
  /** Describes what an idempotency key does. Without it, the operation takes none. */
  readonly idempotency?: string;
  /** Codes of errors.ts that it can fail with, besides those common to all operations. */
  readonly errors?: readonly string[];
  /** What the journal records; undefined: nothing. Without it, the operation changes nothing, or writes its own journal entry. */
  readonly changes?: (given: In, caller: BaseCaller) => Change | undefined;
  /** The capabilities that the submitted tasks need. The response warns about those that no agent offers. */
  readonly capabilities?: (given: In) => readonly string[];
  /** The agent that the operation acts for; undefined means the caller. Credentials of another agent are rejected. */
  readonly ofAgent?: (given: In) => string | undefined;
  /**
   * The owners of the object that it changes. Credentials with the role `agent` must belong to one of them. undefined:
   * the object does not exist.
   */
  readonly owners?: (stores: Stores, given: In) => Promise<Owners | undefined>;
  /** The capabilities that the agent will offer. Credentials that are limited to other capabilities are refused. */
  readonly offers?: (given: In) => readonly string[];
}

export interface OperationFor<Caller, In = never, Out = unknown> extends OperationInfo<In> {
  readonly needs: 'client';
  readonly run: (caller: Caller, given: In) => Promise<Out>;
}

/** An operation that only reads Redis, so that its command works while RabbitMQ is unavailable. */
export interface StoreQuery<In = never, Out = unknown> extends OperationInfo<In> {
  readonly needs: 'stores';
  readonly run: (stores: StoreReader, given: In) => Promise<Out>;
}

/** The program or person that an operation runs for. */
export interface BaseCaller {
  readonly client: { readonly instance: Instance; readonly identity: string; readonly callerContext: CallerContext };
  /** The name in journal entries. */
  readonly actor: string;
  /** The caller's name for display: the label of an API key, or the user name in a token. */
  readonly label?: string | undefined;
  /** The origin of the tasks that the operation submits. */
  readonly origin?: Origin;
  readonly idempotencyKey?: string;
  /** Aborts when the caller disconnects. */
  readonly signal?: AbortSignal;
  /** Called by an operation on many objects. */
  readonly onProgress?: ((done: number, of: number) => void) | undefined;
  /** Present for a request over HTTP. */
  readonly http?: { readonly leases: ShortLeases; readonly connection: Connection } | undefined;
}

/** Whether the caller is an agent. The journal records only changes made by people. */
export const isAgent = ({ client, actor, origin }: BaseCaller): boolean =>
  origin?.isAgent !== false && client.identity !== actor;

/** For `changes` of an operation that applications call for each request: records it only if a person calls it. */
export const unlessAgent =
  <In>(change: (given: In) => Change) =>
  (given: In, caller: BaseCaller): Change | undefined =>
    isAgent(caller) ? undefined : change(given);

export type Definition<P, I, Out, Source> = Omit<OperationInfo<Given<P, I>>, 'params' | 'input'> & {
  readonly params?: P;
  readonly input?: I;
  readonly run: (source: Source, given: Given<P, I>) => Promise<Out>;
};
export type Given<P, I> = Output<P> & Output<I>;
type Output<S> = S extends z.ZodType ? z.output<S> : unknown;
export type Params = z.ZodObject | undefined;
export type Input = z.ZodType<object> | undefined;

const NOTHING = z.strictObject({});

/** Declares an operation that the client itself offers, and that therefore cannot call the client's methods. */
export function sdkOperation<Out, P extends Params = undefined, I extends Input = undefined>(
  definition: Definition<P, I, Out, BaseCaller>,
): OperationFor<BaseCaller, Given<P, I>, Out> {
  return { ...definition, needs: 'client' };
}

export function storeQuery<Out, P extends Params = undefined, I extends Input = undefined>(
  definition: Definition<P, I, Out, StoreReader>,
): StoreQuery<Given<P, I>, Out> {
  return { ...definition, needs: 'stores' };
}

/**
 * Validates the parameters of the path and the input, and returns them as one object. Throws INVALID_INPUT; its message begins with `what`,
 * such as 'The query'.
 */
export function checked<In>(
  { params, input }: OperationFor<never, In> | StoreQuery<In>,
  given: Readonly<Record<string, unknown>>,
  what: string,
  reword?: Reword,
): In {
  const ofPath = params?.shape ?? {};
  const ofInput = (input as z.ZodObject | undefined)?.shape ?? {};
  const pick = (wanted: (name: string) => boolean) =>
    Object.fromEntries(Object.entries(given).filter(([name]) => wanted(name)));
  const rest = pick((name) => !(name in ofPath) || name in ofInput);
  return {
    ...validateConverted(input ?? NOTHING, rest, what, reword),
    ...(params &&
      validateConverted(
        params,
        pick((name) => name in ofPath),
        what,
        reword,
      )),
  } as In;
}

/**
 * Runs an operation and records its change in the journal, whether it succeeds or fails. Calls that were refused before, for their role or
 * their input, are not recorded: a flood of them would push real changes out of the journal.
 *
 * Rejects if the change was made and could not be recorded. Repeating the call then records it, and does not make the change twice:
 * operations that create something take an idempotency key, the others find the object as they want it.
 *
 * `work`: is done instead of `operation.run`.
 */
export function perform<Caller extends BaseCaller, In, Out>(
  operation: OperationFor<Caller, In, Out>,
  caller: NoInfer<Caller>,
  given: In,
): Promise<Out>;
export function perform<Caller extends BaseCaller, In, Out>(
  operation: OperationFor<Caller, In>,
  caller: NoInfer<Caller>,
  given: In,
  work: () => Promise<Out>,
): Promise<Out>;
export function perform<Caller extends BaseCaller, In>(
  operation: OperationFor<Caller, In>,
  caller: NoInfer<Caller>,
  given: In,
  work = () => operation.run(caller, given),
): Promise<unknown> {
  const change = operation.changes?.(given, caller);
  if (change === undefined) return work();
  const { client, actor, label } = caller;
  const details = label === undefined ? change.details : { ...change.details, actor_label: label };
  return journaled(client.instance, { actor, ...change, details }, work);
}
