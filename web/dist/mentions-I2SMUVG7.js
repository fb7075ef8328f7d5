import{pb as o,qb as r}from"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{r as findMentions,o as listSegments};
