// Declares a topic with the schema of its data. Publishers and subscribers import the same declaration.
import type { z } from 'zod';
import { dateRestorer } from '../../../base/json/dates.js';
import { checkOptions } from '../../../base/validation/options.js';
import { requireZod } from '../../../base/validation/require-zod.js';
import { validate } from '../../../base/validation/validate.js';
import { checkTopic, type TopicEvent } from '../events/topics.js';

/** A topic. `In` is the data that publishers pass, and `Out` the data that subscribers receive. */
export interface Topic<In = unknown, Out = In> {
  /** Lower-case words joined by dots. */
  readonly name: string;
  /** The schema of an event's `data`. */
  readonly data: z.ZodType<Out, In>;
}

/** An event of a declared topic. */
export interface TypedEvent<Data> extends TopicEvent {
  /** What was published, as the schema has read it. */
  readonly data: Data;
}

/** Declares a topic. Throws INVALID_INPUT if the name or the schema is invalid. */
export function topic<Data extends z.ZodType>(
  name: string,
  options: { readonly data: Data },
): Topic<z.input<Data>, z.output<Data>> {
  checkTopic(name);
  checkOptions('topic', options, { data: true });
  requireZod(options.data ?? null, `The data schema of '${name}'`);
  return { name, data: options.data as z.ZodType<z.output<Data>, z.input<Data>> };
}

/** Reads data that has been converted to JSON. Throws INVALID_INPUT. */
export function readData<Out>({ name, data: schema }: Topic<unknown, Out>, sent: unknown): Out {
  return validate(schema, dateRestorer(schema, 'input')?.(sent) ?? sent, `The data of '${name}'`);
}

/** Throws INVALID_INPUT for data that a subscriber with this schema would refuse. */
export function checkData(declared: Topic, data: unknown): void {
  readData(declared, JSON.parse(JSON.stringify({ data })).data);
}
