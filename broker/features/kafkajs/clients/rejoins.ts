// Gives a removed consumer only one new member id. kafkajs has a fetcher for each broker, and each may ask for an id on
// the consumer's connection. The consumer keeps the last id, and its group would wait for the sessions of the others.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import type { joinGroup } from '../../../../protocol/messages/join-group.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'

type Response = ResponseDraft<typeof joinGroup>
type JoinAs = (memberId: string) => Promise<Response>

export class Rejoins {
  #removedFrom: string | null = null
  /** The response that has brought the new id. */
  #offer: Promise<Response> | null = null

  /** Called with the result of a JoinGroup or SyncGroup request. */
  note(groupId: string, errorCode: number | undefined): void {
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#removedFrom = groupId
  }

  async join({ groupId, memberId }: RequestOf<typeof joinGroup>, joinAs: JoinAs): Promise<Response> {
    const response = await (memberId === '' && groupId === this.#removedFrom ? this.#rejoin(joinAs) : joinAs(memberId))
    this.note(groupId, response.errorCode)
    return response
  }

  async #rejoin(joinAs: JoinAs): Promise<Response> {
    for (let offer = this.#offer; offer !== null; offer = this.#offer) {
      const memberId = (await offer.catch(ignoreFailure))?.memberId
      const response = memberId ? await joinAs(memberId) : null
      if (response !== null && response.errorCode !== ErrorCode.UNKNOWN_MEMBER_ID) return response
      if (this.#offer === offer) this.#offer = null
    }
    this.#offer = joinAs('')
    return await this.#offer
  }
}
