import{ob as o,pb as r}from"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{r as findMentions,o as listSegments};
