// The names of the two kafkajs clients, in imports, options and results.

/** Stock kafkajs loses records at a crash with any broker, and does not keep the order of sends that overlap. */
export const STOCK = 'kafkajs'
export const OWN = 'moldau/kafkajs'
