// An execution can be exported as one HTML file: its screen with embedded API responses. See src/interfaces/api/run-file.ts.

interface Saved {
  readonly run: string;
  readonly savedAt: string;
  /** Keyed by request path. */
  readonly answers: Readonly<Record<string, unknown>>;
}

const text = document.getElementById('saved')?.textContent;

/** undefined when an API serves the dashboard. */
export const saved = text == null ? undefined : (JSON.parse(text) as Saved);
