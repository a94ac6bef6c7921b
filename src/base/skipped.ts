// A skipped task is stored as cancelled. The dashboard shares this rule, so the file imports nothing.

/** Whether a cancelled task has only been skipped, which does not fail its run. */
export const isSkipped = ({ reason }: { readonly reason?: string | null | undefined }): boolean =>
  reason === 'skipped' || reason === 'skipped_by_request';
