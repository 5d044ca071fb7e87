// `node test/process/many-kills.ts --rounds 100 [--producers 4] [--seed 1] [--page-cache]`: kills a broker at random moments
// while it takes records, restarts it on the same directory, and checks at the end that no acknowledged record is lost
// or stored twice.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { LATE_SYNCS } from '../harness/processes.ts'
import { seededRandom } from '../harness/random.ts'
import { Disks, whyNoDisks } from '../interop/frame/disks.ts'
import { killRounds } from './kill-rounds.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '100' },
    producers: { type: 'string', default: '4' },
    seed: { type: 'string', default: '1' },
    'page-cache': { type: 'boolean', default: false },
    'value-bytes': { type: 'string', default: '0' },
    'slow-syncs': { type: 'boolean', default: false },
    'power-cuts': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false }
  }
})
if (values.help) {
  process.stdout.write(
    `kill [--rounds 100] [--producers 4] [--seed 1] [--page-cache]: kills a broker in the middle of produce runs
  --value-bytes N   the size of a record; a batch has three
  --slow-syncs      delays each sync, so that the disk counts as slow
  --power-cuts      after each kill, the broker's own ext4 image loses what was not synced
`
  )
  process.exit(0)
}

const obstacle = values['power-cuts'] ? whyNoDisks() : null
if (obstacle !== null) throw new Error(`--power-cuts ${obstacle}`)

const directory = mkdtempSync(join(tmpdir(), 'moldau-kill-'))
const disk = join(directory, 'disk')
const disks = values['power-cuts'] ? new Disks() : null
await disks?.create(disk)
const report = await killRounds({
  directory: join(disk, 'data'),
  rounds: Number(values.rounds),
  producers: Number(values.producers),
  valueBytes: Number(values['value-bytes']),
  nodeOptions: values['slow-syncs'] ? LATE_SYNCS : [],
  afterKill: async () => await disks?.cutPower(disk, async () => {}),
  random: seededRandom(Number(values.seed)).fraction,
  ...(values['page-cache'] ? { set: { 'moldau.log.flush.policy': 'page-cache' } } : {}),
  onRound: (round, acked) => process.stderr.write(`\rround ${round + 1}: ${acked} batches acked`)
})
disks?.close()
const { acked, stored, commits, violations } = report
process.stdout.write(`\n${values.rounds} kills: ${acked} records acked, ${stored} stored, ${commits} commits acked\n`)
for (const violation of violations.slice(0, 20)) process.stdout.write(`VIOLATION ${violation}\n`)
process.stdout.write(
  violations.length === 0 ? 'nothing lost or duplicated\n' : `${violations.length} violations in ${directory}\n`
)
if (violations.length === 0) rmSync(directory, { recursive: true, force: true })
process.exitCode = violations.length === 0 ? 0 : 1
