import{ob as o,pb as r}from"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{r as findMentions,o as listSegments};
