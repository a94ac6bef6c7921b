// A namespace in the user's cluster. Every command names the context and the namespace, so that the test cannot touch
// anything else, even if the current context changes while it runs.
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export interface Pod {
  readonly metadata: { readonly name: string; readonly labels: Record<string, string>; deletionTimestamp?: string };
  readonly status: {
    readonly phase: string;
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

interface ContainerState {
  readonly terminated?: { readonly reason: string; readonly exitCode: number };
}

interface ContainerStatus {
  readonly name: string;
  readonly ready: boolean;
  readonly restartCount: number;
  readonly state: ContainerState;
  readonly lastState: ContainerState;
}

/** A kubectl that keeps running, as for `exec` or `port-forward`. */
export interface Session {
  write(line: string): void;
  /** Rejects with its error output if it has ended, and ends it after `withinMs`. */
  nextLine(withinMs: number): Promise<string>;
}

export class Namespace {
  readonly context: string;
  readonly name: string;
  readonly #sessions: ChildProcessWithoutNullStreams[] = [];
  readonly #interruption = new AbortController();

  constructor(context: string, name: string) {
    this.context = context;
    this.name = name;
  }

  get #target(): string[] {
    return ['--context', this.context, '--namespace', this.name];
  }

  kubectl(args: readonly string[], input?: string): Promise<string> {
    return run('kubectl', [...this.#target, ...args], input, this.#interruption.signal);
  }

  helm(args: readonly string[], input?: string): Promise<string> {
    const target = ['--kube-context', this.context, '--namespace', this.name];
    return run('helm', [...target, ...args], input, this.#interruption.signal);
  }

  /** Fails if the namespace exists. */
  async create(): Promise<void> {
    const metadata = { name: this.name, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } };
    await this.kubectl(['create', '--filename=-'], JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata }));
  }

  async pods(selector = 'app.kubernetes.io/part-of=muster'): Promise<Pod[]> {
    return JSON.parse(await this.kubectl(['get', 'pods', '--selector', selector, '--output=json'])).items;
  }

  open(args: readonly string[]): Session {
    const child = spawn('kubectl', [...this.#target, ...args]);
    this.#sessions.push(child);
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    let problems = '';
    child.stderr.on('data', (text) => {
      problems += text;
    });
    child.stdin.on('error', ({ message }) => {
      problems += message;
    });
    return {
      write: (line) => void child.stdin.write(`${line}\n`),
      async nextLine(withinMs) {
        const deadline = setTimeout(() => {
          problems += `It printed nothing for ${withinMs} ms.`;
          child.kill();
        }, withinMs);
        const { done, value } = await lines.next().finally(() => clearTimeout(deadline));
        if (done) throw new Error(`kubectl ${args[0]} has ended: ${problems}`);
        return value;
      },
    };
  }

  /** Ends the running commands, and refuses new ones other than delete(). */
  interrupt(): void {
    this.#interruption.abort();
    for (const child of this.#sessions) child.kill();
  }

  async delete(): Promise<void> {
    await run('kubectl', [...this.#target, 'delete', 'namespace', this.name, '--wait=false']);
  }
}

/** Resolves with the standard output. Rejects with the end of both outputs. */
function run(program: string, args: readonly string[], input = '', signal?: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { maxBuffer: 2 ** 28, signal }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout.trim());
      const printed = `${stdout.slice(-4000)}${stderr.slice(-4000)}`.trim() || error.message;
      reject(new Error(`${program} ${args.join(' ')} failed:\n${printed}`));
    });
    // A program that fails may not read its input, and the callback reports that failure.
    child.stdin!.on('error', () => {}).end(input);
  });
}
