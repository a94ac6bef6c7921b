// Applies the bodies that an operator has corrected in an export to the dead letters that still exist.
//
// Invariant: a line changes a dead letter only if that has not been edited since the export, so an old file reverts nothing.
import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { MusterError } from '../../base/errors/muster-error.js';
import { parseJson } from '../../base/json/parse.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { edit, editableOf, payloadOf } from './edit.js';
import { type LetterDeps, type LetterWithBody, readBodies } from './find.js';

/** A line that could not be imported. Line numbers start at 1. */
export interface BadLine {
  readonly line: number;
  readonly code: string;
  readonly why: string;
}

export interface Correction {
  readonly line: number;
  readonly letter: DeadLetter;
  readonly body: Buffer;
  /** The number of edits at the time of the export. */
  readonly edits: number;
}

/** Lines are compared in batches, because each batch may read a whole queue. */
const MAX_LINES = 5000;
const MAX_BYTES = 16 * 1024 * 1024;

export class Corrections {
  /** The number of dead letters that were edited. */
  count = 0;
  readonly #deps: LetterDeps;
  readonly #bad: BadLine[];
  #batch = new Map<string, Correction>();
  #bytes = 0;

  /** `bad` receives the lines whose correction is refused. */
  constructor(deps: LetterDeps, bad: BadLine[]) {
    this.#deps = deps;
    this.#bad = bad;
  }

  async add(correction: Correction): Promise<void> {
    this.#batch.set(correction.letter.id, correction);
    this.#bytes += correction.body.length;
    if (this.#batch.size >= MAX_LINES || this.#bytes >= MAX_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = new Map();
    this.#bytes = 0;
    const letters = [...batch.values()].map(({ letter }) => letter);
    await readBodies(this.#deps, letters, async (found) => {
      const correction = batch.get(found.letter.id)!;
      try {
        await this.#apply(found, correction);
      } catch (error) {
        if (!(error instanceof MusterError) || error.retryable) throw error;
        this.#bad.push({ line: correction.line, code: error.code, why: error.message });
      }
    });
  }

  async #apply(found: LetterWithBody, { letter, body, edits }: Correction): Promise<void> {
    const opened = await editableOf(this.#deps, found);
    if (opened === undefined || opened.edits.length !== edits || opened.body.equals(body) || !isUtf8(body)) return;
    const payload = letter.task === undefined ? body.toString() : parametersIn(letter, body);
    if (payload === undefined || (letter.task !== undefined && isDeepStrictEqual(payload, opened.payload))) return;
    if ((await edit(this.#deps, opened, payload)).changed) this.count += 1;
  }
}

/** Throws INVALID_INPUT for a body that is no longer JSON, or whose numbers would be rounded. */
function parametersIn(letter: DeadLetter, body: Buffer): unknown {
  parseJson(body, 'The corrected body');
  return payloadOf(letter, body);
}
