// The cells of a program, and the outcome of each client in a cell.
import assert from 'node:assert/strict'
import { type Fault, faultsOfCallback, faultsOfRequest } from './faults.ts'
import { describe } from './outcome.ts'
import { ADMIN } from './programs/admin.ts'
import { CONSUMERS } from './programs/consumers.ts'
import { PRODUCERS } from './programs/producers.ts'
import { TRANSACTIONS } from './programs/transactions.ts'
import { type Program, Stage } from './stage.ts'

export const PROGRAMS: readonly Program[] = [...PRODUCERS, ...TRANSACTIONS, ...CONSUMERS, ...ADMIN]

/** One program with one client. */
export class Row {
  readonly #program: Program
  readonly #client: string
  #control: Stage | undefined

  constructor(program: Program, client: string) {
    this.#program = program
    this.#client = client
  }

  /** The faults of all that the client uses, so a new request of the client gets its cells by itself. */
  async faults(): Promise<Fault[]> {
    const { targets = /./, errors } = this.#program
    const used = [...(await this.#withoutFault()).injector.targets].filter(([target]) => targets.test(target))
    assert.notEqual(used.length, 0, 'the client uses none of the targets')
    return used.flatMap(([target, { canGetErrors }]) => {
      if (/^[a-z]/.test(target)) return faultsOfCallback(target)
      return faultsOfRequest(target, errors).filter(each => canGetErrors || each.error === undefined)
    })
  }

  async play(fault: Fault): Promise<Stage> {
    const expected = (await this.#withoutFault()).outcome.result
    const stage = await new Stage(this.#program, this.#client, fault).play()
    stage.defectIf((stage.outcome.result ?? expected) !== expected, 'wrong result')
    return stage
  }

  async #withoutFault(): Promise<Stage> {
    this.#control ??= await new Stage(this.#program, this.#client, null).play()
    const { outcome, trace } = this.#control
    // Stock kafkajs forgets a connection when its broker restarts.
    const defects = [...outcome.defects].filter(each => this.#client !== 'kafkajs' || each !== 'stays connected')
    if (outcome.end !== 'resolved' || defects.length > 0)
      assert.fail(`${this.#client} without a fault: ${describe(outcome)}\n${trace.slice(-30).join('\n')}`)
    return this.#control
  }
}
