// Whether restored records fit on the disks.
import { test } from 'tap'
import { type Disk, judgeSpace } from '../../../clients/operations/store/disk-demand.ts'
import { shows } from '../../harness/shows.ts'

const disks = (spare: number[], more: Partial<Disk> = {}): Disk[] =>
  spare.map((spareBytes, at) => ({ broker: at + 1, volume: `${at}`, spareBytes, deletedBytes: 0, ...more }))
const partitions = (replicas: number, ...sizes: number[]) => sizes.map(bytes => ({ bytes, replicas }))
const FITS = { refusals: [], notes: [] }

test('each broker needs room for its share of the replicas', async t => {
  t.strictSame(judgeSpace(disks([90, 90, 90]), partitions(3, 30, 30, 30)), FITS)
  shows(t, judgeSpace(disks([90, 89, 90]), partitions(3, 30, 30, 30)).refusals, [/broker 2 needs about 90 B .* 89 B/])
  t.strictSame(judgeSpace(disks([30, 30, 30]), partitions(1, 30, 30, 30)), FITS)
  t.strictSame(judgeSpace(disks([0]), partitions(1, 0)), FITS)
  t.strictSame(judgeSpace([], partitions(3, 30)), FITS, 'unknown space refuses nothing')
})

test('brokers can share a volume, and a partition needs a single one', async t => {
  t.equal(judgeSpace(disks([89, 89, 89], { volume: 'one' }), partitions(3, 30)).refusals.length, 3)
  t.strictSame(judgeSpace(disks([20, 20], { broker: 1 }), partitions(1, 15, 15)), FITS)
  shows(t, judgeSpace(disks([20, 20], { broker: 1 }), partitions(1, 30)).refusals, [/20 B \+ 20 B/])
})

test('soft-deleted topics give way, and the verdict says so', async t => {
  shows(t, judgeSpace(disks([10], { deletedBytes: 20 }), partitions(1, 30)), { refusals: [], notes: [/soft-deleted/] })
})
