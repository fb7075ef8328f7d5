import{ob as o,pb as r}from"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{r as findMentions,o as listSegments};
