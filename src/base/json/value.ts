// Any JSON value that Muster only passes through, such as a task's parameters or result.
import { z } from 'zod';

/**
 * Typed as JSON, but not validated node by node: z.json() tries six schemas on each node and takes 35 us per KiB, more
 * than the rest of a submission. The check is unnecessary. Received values come from JSON.parse, and callers' values go
 * through JSON.stringify, which rejects cycles and BigInts (core/queue/submit/prepare.ts). The capability's schema
 * validates the content.
 */
export const json = z.unknown() as unknown as z.ZodType<Json, Json>;
export type Json = z.infer<ReturnType<typeof z.json>>;
