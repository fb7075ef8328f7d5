import{pb as o,qb as r}from"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{r as findMentions,o as listSegments};
