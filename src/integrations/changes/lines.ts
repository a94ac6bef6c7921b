// Lays out the text reports. Names, comments and errors in a report are untrusted, so every line passes through here.

const WIDTH = 100;
/** White space, terminal controls, and the characters that reverse the direction of text. */
const BREAKS = /[\s\u0000-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]+/g;

/** One line that can neither control a terminal nor forge another line. */
export const plain = (text: string): string => text.replace(BREAKS, ' ').trim();

/** Breaks the text between words. A longer word, such as an id, stays whole. */
export function paragraph(text: string, indent = 0, hanging = indent): string[] {
  const lines: string[] = [];
  let line = '';
  // A percent sign stays with its number.
  for (const word of plain(text).split(/ (?!%)/)) {
    if (line === '') line = ' '.repeat(indent) + word;
    else if (line.length + 1 + word.length <= WIDTH) line += ` ${word}`;
    else {
      lines.push(line);
      line = ' '.repeat(hanging) + word;
    }
  }
  return [...lines, line];
}

export function aligned(rows: readonly (readonly string[])[]): string[] {
  const cells = rows.map((row) => row.map(plain));
  const widthOf = (column: number): number => Math.max(...cells.map((row) => row[column]?.length ?? 0));
  return cells.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widthOf(column)))
      .join('   ')
      .trimEnd(),
  );
}

/** Separates the sections that have lines with an empty line. */
export const joined = (sections: readonly (readonly string[])[]): string =>
  sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');

/** 1200 -> '1,200', 0.0123456 -> '0.01235', 12.3456 -> '12.35' */
export const numberText = (value: number): string =>
  value.toLocaleString('en-US', Math.abs(value) < 1 ? { maximumSignificantDigits: 4 } : { maximumFractionDigits: 2 });

/** '1 workflow does', '2 workflows do': the form of a verb for a count. */
export const verb = (count: number, one: string, many: string): string => (count === 1 ? one : many);
