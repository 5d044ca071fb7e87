// The range of a share group's limit on the deliveries of a record. It is wider on moldau than on Apache Kafka.

/** Of a group. */
export const DELIVERY_LIMIT = 'share.delivery.count.limit'
/** Delivery counts are stored and sent as int16. */
export const DELIVERY_LIMIT_MAX = 32_767
/** The bounds of Apache Kafka. A broker's setting can raise `max` up to `raisedMax`. */
export const KAFKA_DELIVERY_LIMITS = { min: 2, max: 10, raisedMax: 25 } as const

/** Whether such a broker would apply another limit than this one. `givenMax` is from its settings, if they have one. */
export function isBeyondKafka(limit: string | null | undefined, givenMax: number = KAFKA_DELIVERY_LIMITS.max): boolean {
  const { min, raisedMax } = KAFKA_DELIVERY_LIMITS
  return limit != null && (Number(limit) < min || Number(limit) > Math.min(givenMax, raisedMax))
}
