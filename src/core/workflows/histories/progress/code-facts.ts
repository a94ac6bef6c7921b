// What a history records about the code that has run it: its owners, its changes and its readings.

import type { Numbered, WaitEntry } from '../history.js';
import type { Mismatch } from '../mismatch.js';
import type { Note, Patch } from '../notes.js';
import { StepOwners } from '../step-owners.js';

export class CodeFacts {
  /** By step: its latest start with an `identity`, even if the step has ended or has been dropped since. */
  readonly starts = new Map<string, Numbered<WaitEntry>>();
  readonly owners = new StepOwners();
  /** Whether the task may have been handed off. */
  isShared = false;
  patches: readonly Numbered<Patch>[] = [];
  /** By step. */
  readonly mismatches = new Map<string, Mismatch['kind']>();
  /** The steps that were reported as unreached, until the code declares a patch or continues with a new step. */
  readonly missed = new Set<string>();
  /** The step before which the workflow is held, until any step ends. */
  heldAt: string | undefined;
  /** The position of the last Notes.gap. Unchanged code need not fit the entries before it. */
  gapAt = 0;
  /** See Notes.readings. */
  readonly readings = new Map<string, unknown>();

  add({ kind, value }: Note, number: number): void {
    if (kind === 'holder') this.owners.passTo(value);
    if (kind === 'holder' || kind === 'handsOff') this.isShared = true;
    if (kind === 'patch') this.patches = [...this.patches, { ...value, number }];
    if (kind === 'mismatches') for (const mismatch of value) this.mismatches.set(mismatch.step, mismatch.kind);
    if (kind === 'mismatches') for (const { kind, step } of value) if (kind === 'unreached') this.missed.add(step);
    if (kind === 'patch') this.missed.clear();
    if (kind === 'gap') this.gapAt = number;
    if (kind === 'heldAt') this.heldAt = value;
    if (kind === 'readings') for (const [key, reading] of Object.entries(value)) this.readings.set(key, reading);
  }
}
