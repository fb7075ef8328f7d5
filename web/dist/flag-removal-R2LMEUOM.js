import{t as o}from"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{o as removeFlags};
