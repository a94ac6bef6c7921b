// Formats figures as a readable table.

/** Three significant digits, thousands kept whole. */
function short(value) {
  if (value === null) return '';
  return Math.abs(value) >= 1000 ? Math.round(value).toLocaleString('en') : String(Number(value.toPrecision(3)));
}

function table(rows) {
  const head = ['figure', 'unit', 'Muster', 'compared', 'with', 'ratio', 'target', 'ok', 'rounds', 'others', 'note'];
  const lines = rows.map((row) => [
    row.figure,
    row.unit,
    short(row.muster),
    short(row.raw),
    row.of,
    short(row.ratio),
    row.target === undefined ? '' : `${row.better === 'higher' ? '>=' : '<='} ${short(row.target)}`,
    row.ok ? 'yes' : 'NO',
    String(row.rounds),
    row.others_cpu === undefined ? '' : `${Math.round(row.others_cpu * 100)} %`,
    row.note?.slice(0, 80) ?? '',
  ]);
  return aligned(head, lines) + splitTable(rows);
}

/** Where the CPU time of a task goes, for the figures that have a split. */
function splitTable(rows) {
  const sides = new Map(
    rows.flatMap(({ figure, split = {} }) =>
      Object.entries(split).map(([side, parts]) => [`${figure}: ${side}`, parts]),
    ),
  );
  if (sides.size === 0) return '';
  const head = ['CPU time per task in µs', 'tasks/s', 'total', 'agent', 'manager', 'Redis', 'broker and publisher'];
  const lines = [...sides].map(([side, parts]) => [side, ...Object.values(parts).map(short)]);
  return `\n${aligned(head, lines)}`;
}

function aligned(head, lines) {
  const widths = head.map((title, i) => Math.max(title.length, ...lines.map((line) => line[i].length)));
  const render = (cells) => `| ${cells.map((cell, i) => cell.padEnd(widths[i])).join(' | ')} |\n`;
  const rule = `|${widths.map((width) => '-'.repeat(width + 2)).join('|')}|\n`;
  return render(head) + rule + lines.map(render).join('');
}

module.exports = { table };
