// A broker that is killed while clients produce loses no acknowledged record and stores none twice. This test kills the
// broker a few times; test/process/many-kills.ts does it as often as you like.
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { killRounds } from './kill-rounds.ts'

test('no acknowledged record is lost after kill -9', async t => {
  const report = await killRounds({
    directory: `${temporaryDirectory()}/data`,
    rounds: 4,
    producers: 3,
    random: Math.random
  })
  t.strictSame(report.violations, [])
  t.ok(report.acked > 0, `${report.acked} records acknowledged, ${report.stored} stored, ${report.commits} commits`)
  t.ok(report.stored >= report.acked)
  t.ok(report.commits > 0)
})
