// The names of the kafkajs clients, in imports, options and results.

/** With any broker, stock kafkajs can lose a part of a send in a crash, and reorders sends that overlap. */
export const STOCK = 'kafkajs'
export const OWN = 'moldau/kafkajs'
/** Preloaded, it gives `OWN` to a program that imports `STOCK`. */
export const REGISTER = 'moldau/register'
