// Prints the plan of moldau cluster balance, drain and replace.

import { andMore } from '../../../protocol/listing.ts'
import { addedBy } from '../../../protocol/move-schedule.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { busiestBytes, endlessMoves, partitionsAfter, shareOf } from '../../operations/balance/figures.ts'
import { bytesToCopy, namesText, type PartitionFacts } from '../../operations/balance/layout.ts'
import type { Plan } from '../../operations/balance/run.ts'
import { ageText, bytesText, plural } from '../../operations/quantities.ts'
import { note, printable, printLine, printTable } from '../base/print.ts'

const MOVES_SHOWN = 20

export function printPlan(plan: Plan, rate: number): void {
  const { moves, resumed } = plan
  printBrokers(plan)
  printLine('')
  if (moves.length === 0) {
    printLine('no partition has to move')
    return
  }
  const largest = moves.toSorted((a, b) => bytesToCopy([b]) - bytesToCopy([a])).slice(0, MOVES_SHOWN)
  const cells = largest.map(move => {
    const copied = addedBy(move).length === 0 ? null : bytesText(bytesToCopy([move]))
    return [
      move.topic,
      move.partition,
      changeText(`${move.from}`, `${move.to}`),
      changeText(`${move.leader}`, `${move.to[0]}`),
      copied
    ]
  })
  printTable(['TOPIC', 'PARTITION', 'REPLICAS', 'LEADER', 'COPIES'], cells)
  if (moves.length > largest.length) printLine(`${andMore(moves.length - largest.length)} (-o json lists all)`)
  const time = Number.isFinite(rate)
    ? `, about ${ageText((busiestBytes(moves) / rate) * 1000)} at ${bytesText(rate)}/s for each broker`
    : ''
  printLine(`\n${plural(moves.length, 'move')}, ${bytesText(bytesToCopy(moves))} to copy${time}`)
  if (resumed.length > 0) printLine(`this includes ${plural(resumed.length, 'move')} that an earlier command has begun`)
}

export function warnOfLowRate({ moves }: Plan, rate: number): void {
  const endless = endlessMoves(moves, rate)
  if (endless.length === 0) return
  note(`moldau: ${namesText(endless)} cannot catch up with new records at ${bytesText(rate)}/s; raise --throttle`)
}

function printBrokers({ layout, moves }: Plan): void {
  const { brokers, partitions } = layout
  const planned = partitionsAfter(layout, moves)
  const cells = brokers.map(({ id, rack, machine, isLive }) => {
    const after = figuresOf(id, planned)
    const figures = figuresOf(id, partitions).map((before, index) => changeText(before, after[index]!))
    return [isLive ? `${id}` : `${id} (not running)`, printable(rack ?? '-'), printable(machine ?? '-'), ...figures]
  })
  printTable(['BROKER', 'RACK', 'MACHINE', 'LEADS', 'REPLICAS', 'DATA', 'LOAD'], cells)
}

function figuresOf(id: BrokerId, partitions: readonly PartitionFacts[]): readonly string[] {
  const { leaders, replicas, bytes, load } = shareOf(id, partitions)
  return [`${leaders}`, `${replicas}`, bytesText(bytes), `${bytesText(load)}/s`]
}

function changeText(before: string, after: string): string {
  return before === after ? before : `${before} -> ${after}`
}
