import { workflow } from 'muster';

export const importWorkflow = (load: () => Promise<void>, setStatus: (id: string, status: string) => Promise<void>) =>
  workflow('import', async (_, flow) => {
    await flow.step('begin', () => setStatus(flow.id, 'running'), { undo: () => setStatus(flow.id, 'failed') });
    await flow.step('load', load);
    await flow.step('finish', () => setStatus(flow.id, 'done'));
  });
