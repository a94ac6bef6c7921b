// set-level.cjs runs all tests at defaults 0.3. This is for the differences of 0.2 (docs/reference/defaults.md).

/** Declares tests whose agents, clients and processes have defaults 0.2, including those that `beforeEach` starts. */
export function withBaseLevel(tests: () => void): void {
  describe('with defaults 0.2', () => {
    let before: string | undefined;
    beforeAll(() => {
      before = process.env.MUSTER_DEFAULTS;
      process.env.MUSTER_DEFAULTS = '0.2';
    });
    afterAll(() => {
      process.env.MUSTER_DEFAULTS = before ?? '';
    });
    tests();
  });
}
