import type { Registry } from "prom-client";
import type { Participants } from "../index.cjs";

/** Adds the service's metrics to a registry, by default the global one. Throws if the registry has them already. */
export function registerMetrics(service: Pick<Participants<any>, "collectMetrics">, registry?: Registry<any>): void;
