// The fleet of a chaos run: managers and agents in processes that are killed, stopped and started again, as a
// supervisor would.
import { readFileSync } from 'node:fs';
import type { Spawned, World } from '../support/world.js';
import { AGENTS, MANAGERS } from './plan.js';

export interface Member {
  readonly name: string;
  readonly role: 'agent' | 'manager';
  process: Spawned;
  /** The test ended this process on purpose. */
  expected: boolean;
}

export class Fleet {
  readonly members: Member[] = [];
  /** Processes that exited unexpectedly. */
  readonly crashes: string[] = [];
  readonly #world: World;
  #stopping = false;

  private constructor(world: World) {
    this.#world = world;
  }

  static async start(world: World): Promise<Fleet> {
    const fleet = new Fleet(world);
    const starts: Promise<void>[] = [];
    for (let i = 0; i < MANAGERS; i++) starts.push(fleet.#join(`manager-${i}`, 'manager'));
    for (let i = 0; i < AGENTS; i++) starts.push(fleet.#join(`agent-${i}`, 'agent'));
    await Promise.all(starts);
    return fleet;
  }

  async #join(name: string, role: Member['role']): Promise<void> {
    const member: Member = { name, role, process: await this.#spawn(name, role), expected: false };
    this.members.push(member);
    this.#watch(member);
  }

  #spawn(name: string, role: Member['role']): Promise<Spawned> {
    if (role === 'manager') return this.#world.spawnManager();
    const fetchMode = Number(name.split('-')[1]) % 2 === 0 ? 'pull' : 'push';
    return this.#world.spawnAgent(name, { options: { concurrency: 4, fetchMode } });
  }

  #watch(member: Member): void {
    const { pid, gone } = member.process;
    void gone.then(() => {
      if (member.expected || this.#stopping) return;
      this.crashes.push(`${member.name} (process ${pid})`);
      void this.respawn(member);
    });
  }

  of(role: Member['role'], target: number): Member {
    const all = this.members.filter((member) => member.role === role).sort((a, b) => (a.name < b.name ? -1 : 1));
    return all[target % all.length]!;
  }

  /** Retries until the process is up, since the servers may be unavailable. */
  async respawn(member: Member): Promise<void> {
    while (!this.#stopping) {
      try {
        member.process = await this.#spawn(member.name, member.role);
        member.expected = false;
        this.#watch(member);
        return;
      } catch {
        // The process logged the error and exited; a supervisor would retry.
        await new Promise((resolve) => setTimeout(resolve, 500));
      }
    }
  }

  /** Stops starting processes. */
  stop(): void {
    this.#stopping = true;
  }
}

/** 'T' stopped, 'S' sleeping, ...; undefined: gone. */
export function stateOf(pid: number): string | undefined {
  try {
    return /\) ([A-Z]) /.exec(readFileSync(`/proc/${pid}/stat`, 'latin1'))?.[1];
  } catch {
    return undefined;
  }
}
