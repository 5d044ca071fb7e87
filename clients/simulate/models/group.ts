// The state that the model members of one group share: the assignments of each generation, and the committed offsets.
// The checks are in checkers/answers.ts.
import type { Offset } from '../../../protocol/types.ts'
import { checkContinued, checkPosition, Position } from '../checkers/answers.ts'
import { demand } from '../world/violation.ts'

/** What was known about the committed offset of a partition when a request was sent. */
export interface Known {
  readonly position: Position
  /** The lowest offset that the response may contain. */
  readonly since: Offset
}

export class Group {
  readonly groupId: string
  readonly #positions = new Map<number, Position>()
  readonly #owners = new Map<string, string>()
  newestGeneration = -1

  constructor(groupId: string) {
    this.groupId = groupId
  }

  positionOf(partition: number): Position {
    let position = this.#positions.get(partition)
    if (position === undefined) {
      position = new Position()
      this.#positions.set(partition, position)
    }
    return position
  }

  /** Called when a member is assigned this partition in this generation. */
  assigned(generationId: number, partition: number, memberId: string): void {
    const key = `${generationId}/${partition}`
    const owner = this.#owners.get(key)
    demand(
      owner === undefined || owner === memberId,
      'group-offsets',
      () =>
        `${this.groupId}, generation ${generationId}: partition ${partition} is assigned to ${owner} and to ${memberId}`
    )
    this.#owners.set(key, memberId)
    this.newestGeneration = Math.max(this.newestGeneration, generationId)
  }

  /** Called when a member sends a commit. Returns the position to pass to `committed`. */
  committing(partition: number, offset: Offset): Position {
    const position = this.positionOf(partition)
    position.tried.add(offset)
    return position
  }

  /** Called when a commit was acknowledged. Has no effect if a seek has replaced the position in the meantime. */
  committed(position: Position, offset: Offset): void {
    position.atLeast = Math.max(position.atLeast, offset)
  }

  /** Called when a seek was acknowledged. Responses to requests that were sent before the seek no longer count. */
  moved(partition: number, offset: Offset): void {
    const position = new Position([...this.positionOf(partition).tried, offset])
    position.atLeast = offset
    position.movedTo = offset
    this.#positions.set(partition, position)
  }

  /** Returns what is known about the committed offset before a request. `told` checks the response against the returned
   *  value. */
  known(partition: number): Known {
    const position = this.positionOf(partition)
    return { position, since: position.atLeast }
  }

  /** Called when a response contains a committed offset. */
  told(partition: number, { position, since }: Known, offset: Offset): void {
    if (position !== this.positionOf(partition)) return
    checkPosition(this.#nameOf(partition), position, since, offset)
  }

  /** Called when a member continues at a committed offset. */
  continued(partition: number, { position }: Known, offset: Offset): void {
    if (position === this.positionOf(partition)) checkContinued(this.#nameOf(partition), position, offset)
  }

  #nameOf(partition: number): string {
    return `${this.groupId}, partition ${partition}`
  }
}
