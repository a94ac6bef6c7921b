// Decides when `muster agent run --watch` reloads: after a change to a source file in the agent's folder, or to a file
// that the agent imports. Imports are polled, which also works for files and folders that are missing or replaced.
import { dirname, sep } from 'node:path';
import { manifestOf, versionOf } from './report-imports.js';
import { watchSources } from './watch-sources.js';

/** Longer than the debounce interval of `watchSources`, so that a change which both notice causes one reload. */
const POLL_MS = 200;

/** The version of each file that a process has imported, or failed to find. */
export type Imports = Map<string, string>;

export class Watch {
  readonly #file: string;
  readonly #imports: () => readonly Imports[];
  readonly #onChange: (file: string) => void;
  readonly #stopFolder: () => void;
  #stopPackage: (() => void) | undefined;
  readonly #timer: NodeJS.Timeout;
  /** The changes that the previous poll found. */
  #pending = '';

  constructor(file: string, imports: () => readonly Imports[], onChange: (file: string) => void) {
    this.#file = file;
    this.#imports = imports;
    this.#onChange = onChange;
    this.#stopFolder = watchSources(dirname(file), (changed) => this.#changed(changed));
    this.#timer = setInterval(() => this.#poll(), POLL_MS);
  }

  /** While an import is unresolved, the whole package is watched: an alias such as `@/prompt` names no file to poll. */
  setUnresolved(isUnresolved: boolean): void {
    if (!isUnresolved) {
      this.#stopPackage?.();
      this.#stopPackage = undefined;
      return;
    }
    const manifest = manifestOf(this.#file);
    if (manifest === undefined) return;
    this.#stopPackage ??= watchSources(dirname(manifest), (changed) => {
      if (!changed.startsWith(dirname(this.#file) + sep)) this.#changed(changed);
    });
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#stopFolder();
    this.#stopPackage?.();
  }

  /** Waits until two polls agree, because editors and compilers write in several steps. */
  #poll(): void {
    const changes = this.#imports().flatMap((imports) =>
      [...imports].flatMap(([file, seen]) => {
        const version = versionOf(file);
        return version === seen ? [] : [{ file, version }];
      }),
    );
    const previous = this.#pending;
    this.#pending = JSON.stringify(changes);
    if (changes[0] !== undefined && this.#pending === previous) this.#changed(changes[0].file);
  }

  #changed(changed: string): void {
    // The reload reads every change made so far.
    for (const imports of this.#imports()) for (const file of imports.keys()) imports.set(file, versionOf(file));
    this.#onChange(changed);
  }
}
