// References to values in the blob store. A reference is the field `<name>_blob` beside the field that it replaces, and
// never part of the value, so no user data can be mistaken for one.
import { z } from 'zod';
import { blobRef } from '../blobs/contract.js';

/** The blob holds the JSON of the value. */
export const valueRef = blobRef.loose();
export type ValueRef = z.infer<typeof valueRef>;

export const inputRef = valueRef.extend({
  digest: z.string().max(64).meta({ description: 'Identifies the value, whatever the order of its fields.' }),
});
