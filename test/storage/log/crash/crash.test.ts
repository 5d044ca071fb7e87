// Random runs in which a log crashes at any moment (crash-run.ts). No crash may violate the guarantees of the log.
// `node test/storage/log/crash/many-crashes.ts --seed N` repeats the run with one seed.
import { test } from 'tap'
import { byForm } from '../../../form.ts'
import { crashRun, type Story } from './crash-run.ts'

const SEEDS = byForm({ short: 200, long: 1000 })

test(`a log loses no synced record in crashes with ${SEEDS} seeds`, async t => {
  const sum: Story = { crashes: 0, recoveries: 0, truncatedTails: 0, rolls: 0, failures: 0, batches: 0 }
  const broken: string[] = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      const story = await crashRun(seed)
      for (const key of Object.keys(sum) as (keyof Story)[]) sum[key] += story[key]
    } catch (error) {
      broken.push(`seed ${seed}: ${(error as Error).message.split('\n')[0]}`)
    }
  }
  t.strictSame(broken.slice(0, 5), [])
  t.comment(JSON.stringify(sum))
  for (const key of Object.keys(sum) as (keyof Story)[]) t.ok(sum[key] > SEEDS / 20, `enough ${key}`)
})

const RARE_RUNS = {
  'a power loss takes only the base offset of a batch': 798637014,
  'a power loss brings back the checksum of a time index that was rebuilt': 764,
  'a power loss brings back that checksum, and the log has not grown': 900000018,
  'a recovery without a snapshot reads segments that have checksums': 960014051,
  'a checkpoint fails while the log closes': 798524174,
  'a power loss interrupts the writing of a rebuilt time index': 798905596,
  'a power loss interrupts a truncation to a log start offset within a gap': 950019784,
  'a power loss undoes a truncation that has failed': 9831,
  'a process ends during a truncation, and a power loss follows the next checkpoint': 798526610
}

for (const [name, seed] of Object.entries(RARE_RUNS)) test(name, t => t.resolves(crashRun(seed)))
