// The calculations and the played disk of the benchmark with rented machines.
import { execFileSync } from 'node:child_process'
import { test } from 'tap'
import { Disks } from '../../scripts/bench/rented/disks.ts'
import { DISKS } from '../../scripts/bench/rented/machine.ts'
import { emptyResult, tableOf } from '../../scripts/bench/rented/results.ts'
import { FLEET } from '../../scripts/bench/rented/rows.ts'
import { which } from '../../scripts/kafka/process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { missingTool } from '../missing-tools.ts'

test('a subject is compared with its floor, and with Apache Kafka on the same disk', async t => {
  const row = { ...FLEET, largeBytes: 2 ** 20 }
  const resultOf = (disk: number, subject: string, ms: number) => {
    const result = { ...emptyResult(row, DISKS[disk]!, subject), seconds: 2, syncs: 3, writtenBytes: 6 * 2 ** 20 }
    result.sends.record(ms)
    result.roundTrips.record(4)
    return result
  }
  const results = [resultOf(1, 'moldau', 32), resultOf(0, 'moldau', 16), resultOf(1, 'kafka', 8)]
  t.strictSame(tableOf(results, true).split('\n').slice(2, 4), [
    '| fleet | unlimited | moldau | 1 | 16.0 | 16.0 | 16.0 | 1.00 | - | 3.00 | 0.50 | 2.00 |',
    '| fleet | gp3 | moldau | 1 | 32.0 | 32.0 | 16.0 | 2.00 | 4.00 | 3.00 | 0.50 | 2.00 |'
  ])
})

const skip = (process.platform !== 'linux' || which('cc') === undefined) && missingTool('cc', 'on Linux')

test('the disk counts each kind of write and sync of Node.js, but no sync of an unwritten file', { skip }, async t => {
  const directory = temporaryDirectory()
  const disks = new Disks(directory)
  const program = `
    const fd = fs.openSync('file', 'w')
    fs.fsyncSync(fd)
    const bytes = Buffer.alloc(100)
    for (const position of [null, 0]) {
      fs.writeSync(fd, bytes, 0, 100, position)
      fs.writevSync(fd, [bytes, bytes], position)
    }
    fs.fsyncSync(fd)
    fs.fdatasync(fd, () => console.log('not to the disk'))`
  execFileSync(process.execPath, ['-e', program], { cwd: directory, env: disks.environmentOf(2) })
  t.strictSame(disks.counts(), { syncs: 2, writtenBytes: 600 })
})
