// The tests have two forms. `npm test` runs the short one, and `npm test -- --long`, as in CI, the long one. Only what
// is long by nature differs: the number of seeds, and tests that wait for timeouts or move much data.

const isLong = process.env.TEST_LONG === '1'

/** The runner counts the tests that are skipped with this reason, and does not list them. */
export const ONLY_IN_LONG_FORM = 'only with --long'

/** Chooses by the form, for example a number of seeds. */
export function byForm<T>(values: { short: T; long: T }): T {
  return isLong ? values.long : values.short
}

/** The options of a test that runs only in the long form. */
export const longOnly: { skip: string | false } = { skip: !isLong && ONLY_IN_LONG_FORM }

/** The options of the test with this index in a series of variants. The short form runs one variant in `step`. */
export function variant(index: number, step: number): { skip: string | false } {
  return index % step === 0 ? { skip: false } : longOnly
}
