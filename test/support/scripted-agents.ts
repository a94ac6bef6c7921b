/**
 * A small SDK on the HTTP protocol, so that one handler can run in an SDK agent and in an HTTP agent. It supports what
 * `Script` offers, and follows docs/reference/http-workflows.md.
 */

import { agent } from '../../src/app/agent/define.js';
import type { Client } from '../../src/app/client/client.js';
import type { Amounts } from '../../src/core/policies/budgets/contract.js';
import type { Context } from '../../src/core/worker/attempt/context.js';
import { capability } from '../../src/core/worker/capability.js';
import type { Flow } from '../../src/core/workflows/flow/flow.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { httpAgentsOf } from '../../src/interfaces/http-agents/agents.js';
import { serving } from './http.js';
import { HttpAgent } from './http-agent.js';

export const TRANSPORTS = ['with the SDK', 'over HTTP'] as const;
export type Transport = (typeof TRANSPORTS)[number];

export interface Usage {
  spend(used: Amounts): Promise<unknown>;
  /** Reserves the amounts, and then settles them. */
  pay(amounts: Amounts): Promise<unknown>;
}
type Code = (usage: Usage) => unknown;

export interface Script extends Usage {
  readonly id: string;
  /** Workflow steps that run concurrently, by name. */
  steps(steps: Readonly<Record<string, Code>>): Promise<unknown>;
  /** In a workflow. */
  event(name: string): Promise<unknown>;
  /** In a handler. */
  once(key: string, code: Code): Promise<unknown>;
  markUntrusted(source: string): Promise<unknown>;
}

export interface Scripted {
  readonly name: string;
  readonly isWorkflow?: boolean;
  readonly untrusted?: 'ask' | 'refuse';
  readonly run: (script: Script) => Promise<unknown>;
}

/** Resolves to a function that stops the agent. */
export const startScripted = (transport: Transport, client: Client, offers: readonly Scripted[]) =>
  transport === 'with the SDK' ? withSdk(client, offers) : overHttp(client, offers);

async function withSdk(client: Client, offers: readonly Scripted[]): Promise<() => Promise<void>> {
  const scriptFor = (context: Context, flow?: Flow): Script => {
    const usage: Usage = { spend: context.spend, pay: async (amounts) => (await context.reserve(amounts)).settle() };
    const run = (code: Code) => async () => void (await code(usage));
    return {
      ...usage,
      id: context.id,
      steps: (steps) => Promise.all(Object.entries(steps).map(([name, code]) => flow!.step(name, run(code)))),
      event: (name) => flow!.event(name),
      once: (key, code) => context.once(key, run(code)),
      markUntrusted: context.markUntrusted,
    };
  };
  const handlers = offers.map(({ name, isWorkflow, untrusted, run }) => {
    const contract = capability(name, { untrusted });
    return isWorkflow
      ? workflow(contract, (_, flow) => run(scriptFor(flow.context, flow)) as Promise<null>)
      : contract.handle((_, context) => run(scriptFor(context)) as Promise<null>);
  });
  const running = await agent('ann', handlers, { concurrency: 4 }).start(client);
  return () => running.stop();
}

async function overHttp(client: Client, offers: readonly Scripted[]): Promise<() => Promise<void>> {
  const http = await serving(client);
  const ann = new HttpAgent(http.api.url, 'ann');
  const capabilities = offers.map(({ name, isWorkflow, untrusted }) => ({
    name,
    untrusted,
    tags: isWorkflow ? ['workflow'] : [],
  }));
  await ann.register([], { capabilities });
  const agents = httpAgentsOf(client.instance);
  const stopped = new AbortController();
  const attempts = new Set<HttpAttempt>();
  const claiming = (async () => {
    while (!stopped.signal.aborted) {
      const { tasks } = await agents.claim(
        'ann',
        { max: 4, waitMs: 50, holding: [...attempts].map(({ id }) => id) },
        stopped.signal,
      );
      for (const task of tasks) {
        const attempt = new HttpAttempt(ann, task);
        attempts.add(attempt);
        void attempt
          .perform(offers.find(({ name }) => name === task.capability)!)
          .finally(() => attempts.delete(attempt));
      }
    }
  })();
  return async () => {
    stopped.abort();
    await claiming;
    await http.stop();
  };
}

type Command = { readonly kind: 'step' | 'event'; readonly name: string; ticket?: string; outcome?: object };
const errorFrom = ({ code, message, detail }: { code: string; message?: string; detail?: string }) =>
  Object.assign(new Error(message ?? detail), { code });
const failureFrom = (thrown: unknown) => {
  const { code = 'Error', message } = thrown as Error & { code?: string };
  return { error: { code, message }, retryable: false };
};

class HttpAttempt {
  readonly id: string;
  readonly #agent: HttpAgent;
  readonly #token: number;
  readonly #completions = new Map<string, { error?: { code: string; message: string } }>();
  #onEnded: () => void = () => undefined;
  #turns = 0;
  #keys = 0;

  constructor(agent: HttpAgent, { id, token }: { id: string; token: number }) {
    this.#agent = agent;
    this.id = id;
    this.#token = token;
  }

  perform(offer: Scripted): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onEnded = resolve;
      this.#run(offer).then(resolve, reject);
    });
  }

  async #run({ isWorkflow, run }: Scripted): Promise<void> {
    if (isWorkflow) await this.#turn({});
    const script: Script = {
      ...this.#usage(),
      id: this.id,
      steps: (steps) =>
        this.#await(
          Object.keys(steps).map((name) => ({ kind: 'step', name })),
          steps,
        ),
      event: (name) => this.#await([{ kind: 'event', name }]),
      once: async (key, code) => {
        if ('output' in (await this.#call('once', { key }))) return;
        await code(this.#usage());
        await this.#call('once', { key, output: null });
      },
      markUntrusted: (source) => this.#call('untrusted', { source }),
    };
    try {
      const output = (await run(script)) ?? null;
      if (isWorkflow) await this.#turn({ end: { as: 'returned' } });
      await this.#call('complete', { output });
    } catch (error) {
      const failure = failureFrom(error);
      const failed = [...this.#completions].flatMap(([name, { error }]) => (error === undefined ? [] : [name]));
      if (isWorkflow) await this.#turn({ end: { as: 'threw', failure, failed, causes: failed } });
      await this.#call('fail', failure);
    }
  }

  #usage(step?: string): Usage {
    return {
      spend: (used) => this.#call('spend', { used, step, key: `${++this.#keys}` }),
      pay: async (amounts) => {
        const key = `${++this.#keys}`;
        await this.#call('reserve', { key, amounts });
        await this.#call('settle', { key, used: amounts });
      },
    };
  }

  async #await(commands: Command[], codes: Readonly<Record<string, Code>> = {}): Promise<void> {
    const open = () => commands.filter(({ name }) => !this.#completions.has(name));
    for (let mode = 'poll'; open().length > 0;) {
      const { run = [], idle } = await this.#turn({ steps: open(), mode });
      mode = idle ? 'suspend' : run.length > 0 ? 'poll' : 'wait';
      const start = async ({ name, ticket }: { name: string; ticket: string }): Promise<void> => {
        const code = async () => codes[name]!(this.#usage(name));
        const outcome = await code().then(() => ({ output: null }), failureFrom);
        Object.assign(commands.find((command) => command.name === name)!, { ticket, outcome });
      };
      await Promise.all(run.map(start));
    }
    const failure = commands.map(({ name }) => this.#completions.get(name)!.error).find(Boolean);
    if (failure !== undefined) throw errorFrom(failure);
  }

  async #turn(body: object) {
    const last = [...this.#completions.keys()].at(-1);
    const received = last === undefined ? undefined : { name: last, seconds_ago: 0 };
    const response = await this.#call('steps', { turn: ++this.#turns, versions: ['1'], received, ...body });
    for (const completion of response.completions ?? []) this.#completions.set(completion.name, completion);
    return response;
  }

  /** Never settles once the attempt has ended, which stops its code. */
  async #call(verb: string, fields: object) {
    const path = `/agents/ann/tasks/${this.id}/${verb}`;
    const { status, body = {} } = await this.#agent.post(path, { token: this.#token, ...fields });
    if (body.ended !== undefined || body.code === 'SUSPENDED' || body.code === 'LEASE_LOST') {
      this.#onEnded();
      await new Promise(() => undefined);
    }
    if (status >= 400) throw errorFrom(body);
    return body;
  }
}
