import{m as o}from"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{o as removeFlags};
