// Limits and special values of encoded messages, shared by schemas and by the reading and writing of primitives.

/** The largest number of elements in an array, and of tagged fields in a struct, as in Kafka's decoders
 *  (MessageUtil.java). Decoders also refuse a message that declares more elements or tagged fields than there are bytes
 *  left. */
export const ARRAY_ELEMENTS_MAX = 1_000_000
export const TAGGED_FIELDS_MAX = 10_000

/** Stands for 2^63-1 in `i64max` fields. It is larger than every safe integer. */
export const INT64_MAX = 2 ** 63
