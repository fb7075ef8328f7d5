import{pb as o,qb as r}from"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{r as findMentions,o as listSegments};
