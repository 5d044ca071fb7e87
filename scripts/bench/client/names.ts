// The names of the kafkajs clients, in imports, options and results.

/** Stock kafkajs reorders sends that overlap. On Apache Kafka, it can lose a part of a send in a crash. */
export const STOCK = 'kafkajs'
export const OWN = 'moldau/kafkajs'
/** Preloaded, it gives `OWN` to a program that imports `STOCK`. */
export const REGISTER = 'moldau/register'
