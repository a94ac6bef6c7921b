// Runs one command for each line of stdin, without the cost of starting a process, and responds on descriptor 3.
const { writeSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { createProgram } = require('../../dist/interfaces/cli/main.js');

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const words = JSON.parse(line);
    const response = await createProgram(words)
      .parseAsync(words, { from: 'user' })
      .then(
        () => ({}),
        ({ message }) => ({ error: { message } }),
      );
    writeSync(3, `${JSON.stringify(response)}\n`);
  }
}

void main();
