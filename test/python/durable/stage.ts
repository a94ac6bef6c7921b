// An installation with two APIs behind an unreliable proxy, and one killable agent that interprets programs.
import { spawn } from 'node:child_process';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { capability, workflow } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';
import { PythonProcess, startAgent } from '../support.js';

export type Language = 'TypeScript' | 'Python';

/** The proxy loses the response to one in this many durable calls. */
const LOSE_EVERY = 7;

export class Stage {
  readonly world: World;
  /** The proxy refuses larger bodies. */
  maxBytes = Number.POSITIVE_INFINITY;
  /** The sizes of the durable calls, by path. */
  readonly #traffic: { readonly path: string; readonly sent: number; received: number }[] = [];
  readonly #language: Language;
  readonly #apis: readonly Caller[];
  readonly #agents: PythonProcess[] = [];
  #calls = 0;
  readonly #proxy = createServer((incoming, outgoing) => {
    const isDurable = /\/(steps|once|undo|hand-off)$/.test(incoming.url!);
    const number = isDurable ? ++this.#calls : 1;
    const { method, headers } = incoming;
    const call = { path: incoming.url!, sent: Number(headers['content-length'] ?? 0), received: 0 };
    if (isDurable) this.#traffic.push(call);
    if (call.sent > this.maxBytes) return void incoming.resume().on('end', () => outgoing.writeHead(413).end());
    const sent = request(this.#apis[number % 2]!.api.url + incoming.url, { method, headers }, (response) => {
      call.received = Number(response.headers['content-length'] ?? 0);
      if (number % LOSE_EVERY === 0) outgoing.destroy();
      else response.pipe(outgoing.writeHead(response.statusCode!, response.headers));
    });
    incoming.pipe(sent.on('error', () => outgoing.destroy()));
    outgoing.on('close', () => outgoing.writableFinished || sent.destroy());
  });

  private constructor(language: Language, w: World, apis: readonly Caller[]) {
    this.#language = language;
    this.world = w;
    this.#apis = apis;
  }

  static async open(language: Language): Promise<Stage> {
    const w = await world({ settings: { MUSTER_API_RATE: 100_000 } });
    await w.manager();
    await w.join(
      'helper',
      [
        capability('echo').handle((input) => input),
        workflow('relay', async (input, flow) => {
          await flow.step('pay', () => flow.context.spend({ usd: 1 }));
          return flow.task('inner', 'program', input);
        }),
      ],
      { concurrency: 50 },
    );
    const stage = new Stage(language, w, [
      await serving(await w.connect('one')),
      await serving(await w.connect('two')),
    ]);
    await new Promise<void>((resolve) => stage.#proxy.listen(0, '127.0.0.1', resolve));
    await stage.restart();
    return stage;
  }

  /** Lets the steps with `blocks` return. */
  unblock(): void {
    this.#agents.at(-1)!.signal('SIGUSR1');
  }

  async kill(): Promise<void> {
    await this.#agents.at(-1)?.kill();
  }

  /** Kills the agent, and starts another with its id. */
  async restart(env: Record<string, string> = {}): Promise<void> {
    await this.kill();
    if (this.#language === 'Python') {
      // Behind a proxy, a kill shows only when the lease expires.
      const { agents } = this.world.client.instance.ports;
      const killed = await agents.find('interpreter');
      if (killed !== undefined) await agents.leave('interpreter', killed.instance, 'lease_expired');
      const api = `http://127.0.0.1:${(this.#proxy.address() as AddressInfo).port}`;
      this.#agents.push(await startAgent('interpreter.py', { api, env }));
      return;
    }
    const args = [join(__dirname, 'interpreter.mjs'), JSON.stringify(this.world.settings)];
    this.#agents.push(new PythonProcess(spawn(process.execPath, args, { env: { ...process.env, ...env } })));
    await this.#agents.at(-1)!.printed('is running');
  }

  /** What the code of a task has reported in all agents, in order. */
  reported<T = string>(task: { readonly id: string }, what: 'run' | 'key' | 'undo' | 'order'): T[] {
    const lines = this.#agents.flatMap(({ stdout }) => stdout.split('\n').slice(0, -1));
    const reports = lines.filter((line) => line.includes(task.id)).map((line) => JSON.parse(line));
    return reports.filter((each) => each.id === task.id && each.what === what).map(({ value }) => value);
  }

  /** The bytes that the durable calls of a task and of its compensation have sent, and their largest response. */
  traffic({ id }: { readonly id: string }): { readonly sent: number; readonly maxReceived: number } {
    const calls = this.#traffic.filter(({ path }) => path.includes(id));
    return {
      sent: calls.reduce((sum, { sent }) => sum + sent, 0),
      maxReceived: Math.max(...calls.map(({ received }) => received)),
    };
  }

  /** Restarts the agent `kills` times while these tasks make progress. */
  async disturb(tasks: readonly { readonly id: string }[], ended: Promise<unknown>, kills: number, env = {}) {
    const progress = (): number => tasks.reduce((sum, each) => sum + this.reported(each, 'order').length, 0);
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    ended.then(end, end);
    for (let killed = 0; killed < kills; killed++) {
      const before = progress();
      await eventually(progress, (now) => now > before + 5 || isOver);
      await this.restart(env);
    }
  }

  async hasReported(task: { readonly id: string }, what: 'run' | 'undo', values: readonly string[]): Promise<void> {
    expect(
      await eventually(
        () => this.reported(task, what),
        ({ length }) => length >= values.length,
      ),
    ).toEqual(values);
  }

  async reaches({ id }: { readonly id: string }, status: string): Promise<void> {
    await eventually(
      () => this.world.client.task(id),
      (task) => task?.status === status,
    );
  }

  async close(): Promise<void> {
    await this.kill();
    this.#proxy.close().closeAllConnections();
    await Promise.all(this.#apis.map((api) => api.stop()));
    await this.world.close();
  }
}
