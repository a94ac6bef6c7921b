// Reads the input of a task through the schema of its capability, and keeps the reading for later attempts.
import type { z } from 'zod';
import { digestOf } from '../../../base/json/digest.js';
import { validate } from '../../../base/validation/validate.js';
import { CALL } from '../../queue/task/rules/reserved-keys.js';
import type { OnceAnswer } from '../../tasks/effects/store.js';
import type { Reading } from '../../workflows/histories/reading.js';
import { withEarlierDefaults } from './defaults.js';
import { copyOf, differenceOf } from './difference.js';
import { readStored } from './read.js';

const PREFIX = 'input ';

export interface Readings {
  find(key: string): Promise<Reading | undefined>;
  /** For a workflow: the latest reading whose key has this prefix. */
  latest?(prefix: string): Reading | undefined;
  /** Replaces the one that find() has returned. */
  record(key: string, reading: Reading): Promise<void>;
}

/** The key includes the input, so an edited dead letter is read again. */
export async function readInput<T>(schema: z.ZodType<T>, stored: unknown, capability: string, readings: Readings) {
  const key = `${PREFIX}${digestOf([capability, stored])}`;
  const first = await readings.find(key);
  const edited = first === undefined ? readEdited(schema, stored, readings.latest?.(PREFIX)) : undefined;
  const { value, reading = edited } = readStored(schema, stored, `The input of '${capability}'`, first ?? edited);
  if (reading !== undefined) await readings.record(key, reading);
  return { value };
}

/** undefined: the input was not read before the edit, or the schema does not accept its own defaults as input. */
function readEdited(schema: z.ZodType, edited: unknown, earlier: Reading | undefined): Reading | undefined {
  if (earlier?.difference === undefined) return undefined;
  const filled = copyOf(withEarlierDefaults(schema, edited, earlier.difference));
  try {
    return { difference: differenceOf(validate(schema, filled, 'The input'), edited) };
  } catch {
    // If the edit itself is invalid, readStored() reports that.
    return undefined;
  }
}

/** The effect that holds a reading of a plain handler's input. It does not count towards the limit of once(). */
export const readingEffect = (key: string): string => `${CALL}reading ${key}`;

/** The readings of a plain handler, which may never have a history. */
export class HandlerReadings implements Readings {
  readonly #isFirstAttempt: boolean;
  readonly #once: (key: string, json?: string) => Promise<OnceAnswer>;
  /** An effect cannot be replaced, so the readings of one key are numbered. */
  #count = 0;

  constructor(isFirstAttempt: boolean, once: (key: string, json?: string) => Promise<OnceAnswer>) {
    this.#isFirstAttempt = isFirstAttempt;
    this.#once = once;
  }

  async find(key: string): Promise<Reading | undefined> {
    let latest: Reading | undefined;
    for (this.#count = 0; !this.#isFirstAttempt; this.#count += 1) {
      const answer = await this.#once(readingEffect(`${key} ${this.#count + 1}`));
      if (answer.outcome !== 'kept') break;
      latest = JSON.parse(answer.result);
    }
    return latest;
  }

  async record(key: string, reading: Reading): Promise<void> {
    await this.#once(readingEffect(`${key} ${this.#count + 1}`), JSON.stringify(reading));
  }
}
