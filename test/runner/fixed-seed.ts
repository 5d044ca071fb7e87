// Loaded before each test file that uses fast-check, so that the result depends only on the commit and on `--seed`.
import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env.TEST_SEED ?? 1) })
