// Reads the input of a task through the schema of its capability, and keeps the reading for later attempts.
import type { z } from 'zod';
import { digestOf } from '../../../../base/json/digest.js';
import { CALL } from '../../../queue/tasks/rules/reserved-keys.js';
import type { OnceAnswer } from '../../../queue/tasks/store-types.js';
import type { Reading } from '../../workflows/reading.js';
import { readStored } from './read.js';

export interface Readings {
  find(key: string): Promise<Reading | undefined>;
  /** Replaces the one that find() has returned. */
  record(key: string, reading: Reading): Promise<void>;
}

/** The key includes the input, so an edited dead letter is read again. */
export async function readInput<T>(schema: z.ZodType<T>, stored: unknown, capability: string, readings: Readings) {
  const key = `input ${digestOf([capability, stored])}`;
  const { value, reading } = readStored(schema, stored, `The input of '${capability}'`, await readings.find(key));
  if (reading !== undefined) await readings.record(key, reading);
  return { value };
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
