// Runs the checks of test/interop/systems/main-job.ts with this Node.js, on any system. The last line is `N passed, N failed`.
//   node test/interop/systems/main-job-here.ts [TEXT]      with TEXT: only the groups of checks whose name contains it
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { removeTemporaryDirectory } from '../../../clients/launch/temporary-directory.ts'
import { Checks } from '../frame/suite.ts'
import { checkMainJob } from './main-job.ts'

const scratch = mkdtempSync(join(tmpdir(), 'moldau-main-job-'))
const checks = new Checks(process.platform)
// In an emulator, each command takes seconds to start.
checks.limitMs = 180_000
await checkMainJob(scratch, checks, process.argv[2])
if (checks.failed === 0) removeTemporaryDirectory(scratch)
else console.log(`# files kept in ${scratch}`)
// Exits explicitly, because the clients of a failed check may still be running.
process.stdout.write(`${checks.passed} passed, ${checks.failed} failed\n`, () => process.exit(checks.failed && 1))
