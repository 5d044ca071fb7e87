// The requests that the parts of a broker send to the active controller. channel.ts implements them.
import type { allocateProducerIds } from '../../protocol/messages/allocate-producer-ids.ts'
import type { alterPartition } from '../../protocol/messages/alter-partition.ts'
import type { createTopics } from '../../protocol/messages/create-topics.ts'
import type { Offers } from '../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseDraft, ResponseOf } from '../../protocol/schema.ts'
import type { RequestContext } from '../net/request-context.ts'
import type { RegistrationChannel } from './registration.ts'

/** Gets NONE only for a topic that this very request has created. */
export type OnCreation = (name: string, errorCode: number) => void

/** Requests to the active controller, which runs on this node or on another node. The promises reject with ERR_TIMEOUT
 *  if no controller responds in time, and with ERR_CLOSED when the broker stops. */
export interface ControllerChannel extends RegistrationChannel {
  /** The versions of an active controller that may be older than this node. Null if they are not known. */
  readonly controllerOffers: Offers | null
  /** The caller must wait for the response before it sends the next request. `brokerEpoch` is the epoch of this
   *  broker's registration. */
  alterPartition(request: RequestDraft<typeof alterPartition>): Promise<ResponseOf<typeof alterPartition>>
  allocateProducerIds(
    request: RequestDraft<typeof allocateProducerIds>
  ): Promise<ResponseOf<typeof allocateProducerIds>>
  /** Creates topics for the broker itself. */
  createTopics(request: RequestDraft<typeof createTopics>): Promise<ResponseOf<typeof createTopics>>
  /** Creates missing topics, for a client or for the broker itself, and returns an error code for each name. NONE means
   *  that the topic can be used on this broker. LEADER_NOT_AVAILABLE means that no controller has responded. The
   *  promise never rejects. */
  autoCreate(names: readonly string[], onCreation?: OnCreation): Promise<ReadonlyMap<string, number>>
  /** Forwards a client's request to the active controller in an envelope (KIP-590). `frame` consists of the header and
   *  the body, without the size. If this node is the active controller, `local` is called instead. Returns the frame of
   *  the response, with its size. */
  forward(frame: Buffer, context: RequestContext, local: () => Promise<readonly Buffer[]>): Promise<readonly Buffer[]>
  /** Like `forward`, but for a request that this broker has composed, for example from a part of a client's request. */
  forwardRequest<A extends Api>(
    api: A,
    request: RequestDraft<A>,
    context: RequestContext,
    local: () => Promise<ResponseDraft<A>>
  ): Promise<ResponseOf<A>>
  /** Closes the connections and rejects the waiting requests. */
  close(): void
}
