// Runs a program on Muster through its public API, and records what the code and the outside world see.
import { capability, workflow } from 'muster';
import { z } from 'zod';
import type { Client } from '../../../../src/app/client/client.js';
import type { Context } from '../../../../src/core/worker/attempt/context.js';
import type { Offer } from '../../../../src/core/worker/capability.js';
import type { Flow } from '../../../../src/core/workflows/flow/flow.js';
import { Declined, dataOf, execute, type Perform, resultOf, show, Transient } from './execute.js';
import type { Named, Program, Work } from './program.js';

/** The process of an agent. */
export interface Process {
  /** It was killed, so nothing that it does has an effect. */
  readonly isDead: boolean;
  /** It was killed or stopped. */
  readonly isInterrupted: boolean;
  now(): number;
  sleep(ms: number): Promise<void>;
  /** A point at which the process may be interrupted. */
  point(label: string): void;
}

/** One run of a task, or the calls of a step in one run of the workflow's code. */
export interface WorkRun {
  readonly name: string;
  readonly total: number;
  readonly process: Process;
  readonly startedAt: number;
  /** The idempotency key of each call. */
  readonly keys: string[];
  /** Whether the code had seen the result of an earlier run. */
  readonly wasSeen: boolean;
  /** Whether its last call fails. */
  isDeclined?: boolean;
  endedAt?: number | undefined;
}

export class Recording {
  /** For each run of the code: the results that it awaited, in order. */
  readonly runs: string[][] = [];
  /** For each run of a workflow: how many entries its history had when it began. */
  readonly beganAfter: number[] = [];
  readonly seen = new Set<string>();
  /** The generated values of the input with which the code has received a result, also in compensation. */
  readonly stamps = new Set<number | undefined>();
  readonly work: WorkRun[] = [];
  readonly undos: { readonly name: string; readonly result: string; readonly process: Process }[] = [];
  /** By the name that Muster gives to the step of a receive: the name of the operation. */
  readonly receivers = new Map<string, string>();
  /** When each event was sent, and each approval answered. */
  readonly answered = new Map<string, number>();
  readonly messages: { readonly inbox: string; readonly name: string; readonly at: number }[] = [];
}

export interface Subject {
  readonly program: Program;
  readonly recording: Recording;
}
/** Finds the program that has this number. */
export type Subjects = (number: number) => Subject;

interface TaskInput {
  readonly subject: number;
  readonly name: string;
  readonly work: Work;
  readonly input: { readonly total: number };
}

export function workerOffer(subjects: Subjects, process: Process): Offer {
  return capability('work').handle(async (given) => {
    const { subject, name, work, input } = given as unknown as TaskInput;
    const run = beginWork(subjects(subject).recording, process, name, input.total);
    run.keys.push(name);
    run.isDeclined = work.failures !== undefined;
    if (work.ms > 0) await process.sleep(work.ms);
    run.endedAt = process.now();
    if (work.failures !== undefined) throw Object.assign(new Declined(name, input.total), { retryable: false });
    return resultOf(name, input.total);
  });
}

let stamps = 0;
const input = z.object({ subject: z.number(), stamp: z.object({ id: z.number().default(() => ++stamps) }).optional() });

/** The capabilities 'workflow' and 'handler'. */
export function programOffers(subjects: Subjects, process: Process): Offer[] {
  /** Compensation also runs the code, with another context and with stand-ins for results. */
  const attempts = new WeakSet<Context>();
  const run = ({ subject, stamp }: z.output<typeof input>, context: Context, perform: Perform): Promise<number> => {
    const { program, recording } = subjects(subject);
    const seen: string[] = [];
    if (attempts.has(context)) {
      const run = recording.runs.push(seen) - 1;
      const { workflows } = context.client.instance.ports;
      void workflows.find(context.id).then(
        (found) => Object.assign(recording.beganAfter, { [run]: found?.entries }),
        // A fault may have closed the connection of this agent.
        (error) => (process.isInterrupted ? undefined : Promise.reject(error)),
      );
    }
    // A step that lost a race may still end after the code has returned.
    let hasReturned = false;
    return execute(program, perform, (name, text) => {
      // The waiting steps of a handler reject when its attempt ends.
      const hasEnded = program.runsAs === 'handler' && context.signal.aborted;
      if (process.isDead || hasEnded || hasReturned) return;
      recording.stamps.add(stamp?.id);
      if (!attempts.has(context)) return;
      seen.push(`${name} ${text}`);
      recording.seen.add(name);
    }).finally(() => (hasReturned = true));
  };
  const asWorkflow = workflow(
    capability('workflow', { input }),
    (given, flow) =>
      run(given, flow.context, performWithFlow(flow, given.subject, subjects(given.subject).recording, process)),
    { errors: [Declined, Transient], strict: true, renewKeys: false },
  );
  const asHandler = capability('handler', { input }).handle((given, context) =>
    run(given, context, performWithContext(context, given.subject)),
  );
  return [asWorkflow, asHandler].map((offer: Offer) => ({
    ...offer,
    invoke(input, context) {
      attempts.add(context);
      return offer.invoke(input, context);
    },
  }));
}

function beginWork(recording: Recording, process: Process, name: string, total: number): WorkRun {
  const run = { name, total, process, startedAt: process.now(), keys: [], wasSeen: recording.seen.has(name) };
  if (!process.isDead) recording.work.push(run);
  return run;
}

const expiryOf = ({ expiresMs }: { readonly expiresMs?: number }) => (expiresMs === undefined ? {} : { expiresMs });

function performWithFlow(flow: Flow, subject: number, recording: Recording, process: Process): Perform {
  const received: string[] = [];
  const undoOf = (name: string, work: Work) => {
    const undo = (result: unknown): void => {
      process.point(`before the undo of ${name}`);
      if (!process.isDead) recording.undos.push({ name, result: show(result), process });
    };
    return work.undo ? { undo } : {};
  };

  const codeOf = (
    {
      kind,
      name,
      ms,
      under,
      isFatal,
      failures = 0,
      attempts = 1,
    }: Named & Work & { attempts?: number; isFatal?: true },
    total: number,
  ) => {
    let run: WorkRun | undefined;
    const code = async (key: string): Promise<unknown> => {
      run ??= beginWork(recording, process, name, total);
      run.endedAt = undefined;
      run.keys.push(key);
      const calls = recording.work.flatMap((each) => (each.name === name ? each.keys : [])).length;
      // A call that is interrupted is repeated, which must not turn a step that fails into one that succeeds.
      run.isDeclined = failures >= attempts || calls <= failures;
      process.point(`in the code of ${name}`);
      if (ms > 0) await process.sleep(ms);
      if (!process.isDead) run.endedAt = process.now();
      if (kind === 'flaky' && recording.work.find((each) => each.name === name) === run) {
        run.isDeclined = true;
        throw Object.assign(new Transient(), isFatal && { retryable: false });
      }
      if (run.isDeclined) throw new Declined(name, total);
      return resultOf(name, total);
    };
    return under === 'once' ? (key: string) => flow.context.once(name, () => code(key)) : code;
  };

  const perform: Perform = (operation, input) => {
    const { name } = operation;
    switch (operation.kind) {
      case 'flaky':
        return flow.step(name, codeOf(operation, input.total));
      case 'step': {
        const { attempts } = operation;
        const retry = attempts === undefined ? {} : { retry: { max_attempts: attempts, base_ms: 200 } };
        return flow.step(name, codeOf(operation, input.total), { ...undoOf(name, operation), ...retry });
      }
      case 'task':
        return flow.task(name, 'work', { subject, name, work: operation, input }, undoOf(name, operation));
      case 'fanOut': {
        const tasks = operation.tasks.map((work, i) => {
          const own = `${name} ${i + 1}`;
          return ['work', { subject, name: own, work, input }, undoOf(own, work)] as const;
        });
        const options = { concurrency: operation.concurrency };
        return operation.how === 'all' ? flow.all(name, tasks, options) : flow.allSettled(name, tasks, options);
      }
      case 'sleep':
        return flow.sleep(name, operation.ms);
      case 'event':
        return flow.event(name, expiryOf(operation));
      case 'receive': {
        const { inbox } = operation;
        received.push(inbox);
        const step = `${inbox} #${received.filter((each) => each === inbox).length}`;
        if (!recording.receivers.has(step)) recording.receivers.set(step, name);
        return flow.inbox(inbox).receive(expiryOf(operation));
      }
      default:
        return flow[operation.kind](name, { question: `${name}?`, ...expiryOf(operation) });
    }
  };

  return (operation, input) => {
    if (!('under' in operation) || operation.under !== 'lock') return perform(operation, input);
    const copy = { ...input };
    return flow.context.lock('account', () => perform(operation, copy));
  };
}

function performWithContext(context: Context, subject: number): Perform {
  return (operation, input) => {
    const { kind, name } = operation;
    if (kind === 'task') return context.subtask(name, 'work', { subject, name, work: operation, input });
    if (kind === 'sleep') return context.sleep(name, operation.ms);
    if (kind === 'approval' || kind === 'decision')
      return context[kind](name, { question: `${name}?`, ...expiryOf(operation) });
    throw new Error(`A plain handler has no ${kind}`);
  };
}

/** Does what a caller does for an operation. false: the approval is not open, so the caller must try again. */
export async function answer(client: Client, id: string, operation: Named): Promise<boolean> {
  const { name } = operation;
  if (operation.kind === 'event') return client.workflows.send(id, name, dataOf(name));
  if (operation.kind === 'receive')
    return client.workflows.post(id, operation.inbox, dataOf(name), { idempotencyKey: name });
  const comment = `on ${name}`;
  if ('isRefused' in operation) return client.refuse(id, { key: name, by: 'ann', reason: comment });
  return client.approve(id, { key: name, by: 'ann', note: comment, data: dataOf(name) });
}
