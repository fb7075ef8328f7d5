import{ob as o,pb as r}from"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{r as findMentions,o as listSegments};
