import{pb as o,qb as r}from"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{r as findMentions,o as listSegments};
