// The entry point of an exported file: the execution screen alone. See src/interfaces/api/run-file.ts.
import { render } from 'preact';
import './base.css';
import { formatTime } from './components.js';
import { ExecutionScreen } from './execution/screen.js';
import { address, at, followLinks } from './router.js';
import { saved } from './saved.js';

const { run, savedAt } = saved!;

const Exported = () => (
  <>
    <header>
      <span class="brand">Muster</span> Saved on {formatTime(savedAt)}
    </header>
    <main>
      {address.value.path[0] === 'runs' ? (
        <ExecutionScreen />
      ) : (
        <p>
          This screen is not included in the exported file. <a href={at(['runs', run])}>Back to the execution</a>
        </p>
      )}
    </main>
  </>
);

followLinks();
render(<Exported />, document.body);
