import{pb as o,qb as r}from"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{r as findMentions,o as listSegments};
