import{pb as o,qb as r}from"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{r as findMentions,o as listSegments};
