import{ob as o,pb as r}from"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{r as findMentions,o as listSegments};
