// CI loads this file before each test that uses fast-check, so that the test's result depends only on the commit.
// `npm test` draws new cases in every run.
import fc from 'fast-check'

fc.configureGlobal({ seed: 1 })
