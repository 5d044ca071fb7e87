// The parts of a run that all its events use, and the form of an event.
import type { LifeLedger } from '../checkers/lifecycle/ledger.ts'
import type { Frame } from '../frame.ts'
import type { Clients } from './clients.ts'
import type { Fleet } from './fleet.ts'
import type { Operator } from './operator.ts'

export interface Life {
  readonly frame: Frame
  readonly fleet: Fleet
  readonly ledger: LifeLedger
  readonly clients: Clients
  readonly operator: Operator
}

/** An event that has chosen its machine. */
export interface LifeEvent {
  readonly nodeId: number
  perform(): Promise<unknown>
}
