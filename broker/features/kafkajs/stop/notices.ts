// What a stopping broker tells the others, for stopping-brokers.ts. Their responses show whether
// enough nodes stay to serve the clients.
import { stopNotice } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { knowsKafkajs, type Surroundings } from '../clients/surroundings.ts'
import { NOTICE_INTERVAL_MS } from './timeline.ts'
import type { Waits } from './waits.ts'

export class Notices {
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #waits: Waits

  constructor(broker: Surroundings, others: OtherBrokers, waits: Waits) {
    this.#broker = broker
    this.#others = others
    this.#waits = waits
  }

  async send(): Promise<void> {
    const broker = this.#broker
    const waits = this.#waits
    const sentMs = waits.nowMs
    const asked = this.#others.live
    const responses = await this.#others.ask(stopNotice, { brokerId: broker.nodeId, isPortClosed: waits.isOver })
    // A broker that has ended refuses the request at once. One that is only slow still takes clients.
    const isSlow = waits.nowMs - sentMs > NOTICE_INTERVAL_MS
    const staying = asked.filter((id, at) => !knowsKafkajs(broker, id) || !(responses[at]?.isStopping ?? !isSlow))
    const { voters } = broker.controller.metadataLog
    const gone = voters.filter(id => broker.metadata.image.brokers.has(id) && !staying.includes(id))
    const losesQuorum = gone.length > 1 && 2 * gone.length >= voters.length
    if (staying.length === 0 || losesQuorum) waits.isOver = true
  }

  async keepSending(): Promise<void> {
    for (;;) {
      await pause(this.#broker.clock, NOTICE_INTERVAL_MS)
      if (this.#waits.isOver) return
      await this.send()
    }
  }
}
