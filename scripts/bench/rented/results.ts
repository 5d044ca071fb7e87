// What was measured on the rented machines, and its table.
import { Histogram } from '../histogram.ts'
import { short } from '../report.ts'
import { addFigures, type Run } from '../runs.ts'
import { linesOf } from '../table.ts'
import { DISKS, type Disk, IDS, SYNC_MS } from './machine.ts'
import { ROWS, type Row } from './rows.ts'

/** The sum of all rounds. */
export interface Result {
  readonly row: Row
  readonly disk: Disk
  readonly subject: string
  readonly sends: Histogram
  readonly roundTrips: Histogram
  seconds: number
  syncs: number
  writtenBytes: number
}

const HEAD = [
  'row',
  'disk',
  'subject',
  'sends',
  'p50 ms',
  'p99',
  'floor ms',
  'floors',
  'to kafka',
  'syncs',
  'MiB/s',
  'disk/B'
]

export function emptyResult(row: Row, disk: Disk, subject: string): Result {
  return {
    row,
    disk,
    subject,
    sends: new Histogram(),
    roundTrips: new Histogram(),
    seconds: 0,
    syncs: 0,
    writtenBytes: 0
  }
}

function cellsOf(result: Result, all: readonly Result[]): string[] {
  const { row, disk, subject, sends } = result
  const kafka = all.find(each => each.row === row && each.disk === disk && each.subject === 'kafka')
  const medianMs = sends.at(0.5)
  const floorMs = 2 * result.roundTrips.at(0.5) + SYNC_MS
  const sentBytes = sends.count * (row.largeBytes ?? Number.NaN)
  const figures = [
    medianMs,
    sends.at(0.99),
    floorMs,
    medianMs / floorMs,
    medianMs / (kafka?.sends.at(0.5) ?? Number.NaN),
    result.syncs / sends.count,
    sentBytes / 2 ** 20 / result.seconds,
    result.writtenBytes / IDS.length / sentBytes
  ]
  return [row.name, disk.name, subject, String(sends.count), ...figures.map(short)]
}

export function jsonOf(results: readonly Result[]): string {
  const run: Run = {}
  for (const { subject, row, disk, sends } of results) {
    addFigures(run, subject, `${row.name} on ${disk.name}`, { p50Ms: sends.at(0.5), p99Ms: sends.at(0.99) })
  }
  return JSON.stringify(run, null, 2)
}

export function tableOf(results: readonly Result[], isMarkdown: boolean): string {
  const inOrder = results.toSorted(
    (a, b) => ROWS.indexOf(a.row) - ROWS.indexOf(b.row) || DISKS.indexOf(a.disk) - DISKS.indexOf(b.disk)
  )
  const body = inOrder.map(each => cellsOf(each, results))
  return linesOf(HEAD, body, isMarkdown).join('\n')
}
