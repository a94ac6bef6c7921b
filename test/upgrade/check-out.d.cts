export interface CheckedOut {
  readonly commit: string;
  readonly directory: string;
  remove(): void;
}
export function checkOut(revision: string): CheckedOut | undefined;
export function commitOf(revision: string): string | undefined;
export function sharedCheckOut(commit: string): string;
