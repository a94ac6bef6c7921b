// The memory of Redis, and the watermark that keeps part of it for accepted work.
//
// Redis never refuses a write of Muster for lack of memory (script.ts), so accepted work can always finish and be
// deleted. Memory is bounded at the entrance instead: the scripts that store new work refuse it above the watermark.
// They refuse it in the same way while the configuration of a server would lose it.
import { EmbeddedStoreFull, LossyServers, StoreFull } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';

/** New work is refused from this percentage of `maxmemory`. */
export const WATERMARK_PERCENT = 90;
/** Operators are warned from this percentage of `maxmemory`. */
export const WARNING_PERCENT = 75;
const RETRY_AFTER_SECONDS = 5;

export const FREE_MEMORY =
  "delete finished work with 'muster purge --before', shorten the retention period, move finished work to PostgreSQL (MUSTER_POSTGRES_URL), add agents if tasks are waiting, or raise maxmemory";

export interface MemoryUse {
  /** The bytes that Redis compares with `maxmemory`. */
  readonly used: number;
  /** `maxmemory`, in bytes. 0: not set. */
  readonly max: number;
  /** Set while a manager has found servers that would lose work: the cause, and how to repair it. */
  readonly lossy?: string | undefined;
  /** The store is in this process. */
  readonly isEmbedded?: true;
}

/** Reads the fields of INFO, as watermark.lua does. */
export function memoryOf(info: Readonly<Record<string, string>>): MemoryUse {
  const bytes = (field: string): number => Number(info[field] ?? 0);
  return { used: bytes('used_memory') - bytes('mem_not_counted_for_evict'), max: bytes('maxmemory') };
}

/** The used fraction of `maxmemory`, or 0 if it is not set. */
export const fractionOf = ({ used, max }: MemoryUse): number => (max === 0 ? 0 : used / max);

export const reaches = ({ used, max }: MemoryUse, percent: number): boolean => max > 0 && used * 100 >= max * percent;

/** Such as '95.0 of 100.0 MiB (95%)'. */
export function memoryText(memory: MemoryUse): string {
  const [used, max] = [memory.used, memory.max].map((bytes) => (bytes / 2 ** 20).toFixed(1));
  return `${used} of ${max} MiB (${Math.floor(fractionOf(memory) * 100)}%)`;
}

export function storeFull(memory: MemoryUse): MusterError {
  const details = { used_bytes: memory.used, max_bytes: memory.max, retry_after_seconds: RETRY_AFTER_SECONDS };
  if (memory.lossy !== undefined) return LossyServers(memory.lossy, { details: { refusal: 'LOSSY', ...details } });
  const options = { details: { refusal: 'OOM', ...details } };
  if (memory.isEmbedded) return EmbeddedStoreFull(memoryText(memory), options);
  return StoreFull(memoryText(memory), WATERMARK_PERCENT, FREE_MEMORY, options);
}

/** Whether new work was refused at the watermark. */
export const isStoreFull = (error: unknown): boolean =>
  error instanceof MusterError && error.code === StoreFull.code && 'max_bytes' in error.details;
